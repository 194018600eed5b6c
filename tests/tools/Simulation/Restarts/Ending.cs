namespace Membership.Simulation.Restarts;

/// <summary>The circumstances in which a restart may change how a run ends. The manual's page on daemon restarts explains each.</summary>
public enum Excuse
{
    None,

    /// <summary>In a pair or with a witness, a partition begins while the daemon is away, or just before.</summary>
    Tie,

    /// <summary>There, another node or the witness fails or stops at such a time.</summary>
    SecondFailure,

    /// <summary>An absent node could get a last-man-standing witness's votes, so the resources move to another member.</summary>
    LastManWitness,

    /// <summary>The quorum needs the restarting node, and another returns first. The two could have had a quorum of their own.</summary>
    ReturningNode,

    /// <summary>Under protocol version 7, a frozen process on another node cannot resume.</summary>
    EarlierProtocol,
}

/// <summary>The outcome of a run for the hosts and the services.</summary>
/// <param name="Fenced">The nodes that a device or a watchdog has reset.</param>
/// <param name="Running">The services that run at the end.</param>
/// <param name="Starts">How often each service has been started. One more start of a running service means one more stop.</param>
/// <param name="HasRestarted">The run has a restart, and its host was running then.</param>
internal sealed record Ending(string Fenced, string Running, IReadOnlyDictionary<string, int> Starts, bool HasRestarted, Excuse Excuse)
{
    /// <summary>Returns how this run differs from the same plan without a restart, or null if it does not.</summary>
    public string? FindDifference(Ending plain) =>
        Fenced != plain.Fenced ? $"fenced [{Fenced}] instead of [{plain.Fenced}]"
        : Running != plain.Running ? $"running [{Running}] instead of [{plain.Running}]"
        : Starts.Where(each => each.Value > plain.Starts[each.Key]).Select(static each => $"one more stop of {each.Key}").FirstOrDefault();

    /// <summary>Returns what allows that difference. Some circumstances allow only further stops.</summary>
    public Excuse FindExcuse(Ending plain) =>
        Excuse is Excuse.ReturningNode or Excuse.EarlierProtocol && (Fenced, Running) != (plain.Fenced, plain.Running)
            ? Excuse.None
            : Excuse;

    public override string ToString() =>
        $"fenced [{Fenced}], running [{Running}], starts [{string.Join(' ', Starts.Select(static each => $"{each.Key}={each.Value}"))}]";
}

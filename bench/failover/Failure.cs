namespace Membership.Bench.Failover;

/// <summary>The measurements of one failover round.</summary>
/// <param name="Time">The failover time or the longest downtime, depending on <see cref="Failure.Measured"/>.</param>
/// <param name="TwoOwners">How long two machines both responded for the virtual IP (split brain).</param>
/// <param name="EndsWithTwoOwners">Whether the split brain lasted to the end of the round, so that only the recovery after the round ended it.</param>
/// <param name="Lost">The number of pings that got no reply.</param>
internal sealed record Outcome(TimeSpan Time, TimeSpan TwoOwners, bool EndsWithTwoOwners, int Lost);

/// <summary>The cluster configuration that a failure is measured on.</summary>
internal enum Setup
{
    /// <summary>The system's default benchmark configuration, with one virtual IP.</summary>
    Ordinary,

    /// <summary>Two machines that both serve the virtual IP during a network partition.</summary>
    Pair,

    /// <summary>One machine holds <see cref="Failure.Many"/> virtual IPs.</summary>
    ManyAddresses,

    /// <summary>The virtual IP is exclusive (it must never be on two machines), and each machine has a fence device.</summary>
    PowerDevices,
}

/// <summary>A failure to inject and the metric to measure for it: one row of the result table.</summary>
/// <param name="Name">The name that selects this failure on the command line.</param>
/// <param name="Title">The description of the failure in the table.</param>
/// <param name="Measured">The name of the metric that <see cref="Outcome.Time"/> holds.</param>
/// <param name="RunAsync">Runs one round.</param>
internal sealed record Failure(string Name, string Title, string Measured, Func<Round, Task<Outcome>> RunAsync)
{
    public const int Many = 50;

    /// <summary>The cluster configuration that this failure requires.</summary>
    public Setup Setup { get; init; }

    /// <summary>Whether the table also reports the number of lost pings for this failure.</summary>
    public bool CountsPings { get; init; }

    private const string FirstAnswer = "failover time";
    private const string Silence = "longest downtime";

    /// <summary>All failures, in the order of the result table.</summary>
    public static IReadOnlyList<Failure> All { get; } =
    [
        new("power-off", "the active node loses power", FirstAnswer, round => round.PowerOffAsync()),
        new("killed", "the active node's daemon is killed (SIGKILL)", FirstAnswer, round => round.KillAsync()),
        new("frozen", $"the active node's daemon is frozen for {Round.FaultLength.TotalSeconds:0} s, then resumes", FirstAnswer, round => round.FreezeAsync()),
        new("other-off", "a passive node loses power", Silence, round => round.OtherOffAsync()) { CountsPings = true },
        new("moved", "manual switchover", Silence, round => round.MoveAsync()),
        new("heal", $"the active node rejoins after a partition of {Round.FaultLength.TotalSeconds:0} s", Silence, round => round.HealAsync()),
        new("pair-heal", $"two nodes reconnect after a partition of {Round.FaultLength.TotalSeconds:0} s in which both were active", Silence, round => round.HealPairAsync()) { Setup = Setup.Pair },
        new("many-off", $"the node with {Many} virtual IPs loses power", "failover time of the last virtual IP", round => round.PowerOffAsync()) { Setup = Setup.ManyAddresses },
        new("exclusive-off", "the node with an exclusive virtual IP loses power, and its fence device confirms it", FirstAnswer, round => round.PowerOffAsync()) { Setup = Setup.PowerDevices },
    ];
}

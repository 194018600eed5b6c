namespace Membership.ActivitySearch;

/// <summary>The rule that decides which sets of nodes can form a primary view.</summary>
public enum QuorumMode
{
    /// <summary>Any two of three nodes.</summary>
    Majority,

    /// <summary>Either of two nodes, both at the same time, and also directly after a start.</summary>
    TwoNode,

    /// <summary>Either of two nodes with the witness's vote, one at a time.</summary>
    Witness,

    /// <summary>Two nodes, of which only the first is quorate alone.</summary>
    TieBreaker,

    /// <summary>Three nodes. The voters shrink to the members of a view, and the lowest voter breaks a tie.</summary>
    LastManStanding,
}

/// <summary>The kind of instance, before any change of the configuration.</summary>
public enum InstanceKind
{
    Exclusive,
    NonExclusive,
    ServeBoth,
}

/// <summary>What the reload of a scenario does to the instance.</summary>
public enum ConfigurationChange
{
    None,
    Add,

    /// <summary>The same name stands for another service.</summary>
    Redefine,

    /// <summary>Another name stands for the same service.</summary>
    Rename,
    ToggleExclusive,

    /// <summary>The instance was limited to the first node, and may now run anywhere.</summary>
    AllowAllNodes,

    /// <summary>The instance may run on any node at first, and then only on the second node.</summary>
    RestrictToSecondNode,
}

/// <summary>One configuration of the model, with the bounds within which it is searched.</summary>
public sealed record Scenario(string Name, QuorumMode Mode, Budget Budget)
{
    public InstanceKind Kind { get; init; }

    public ConfigurationChange Change { get; init; }

    public bool CanProbe { get; init; } = true;

    /// <summary>False for an instance that a client program runs, which no watchdog covers.</summary>
    public bool IsRunByKeeper { get; init; } = true;

    public bool StartsAtBoot { get; init; }

    public bool HasWatchdog { get; init; }

    /// <summary>Placement may also reserve the instance, as it does for a follower.</summary>
    public bool HasReservations { get; init; }

    /// <summary>A host remembers a confirmation or a departure, and may submit it again at any time until it loses power.</summary>
    public bool RepeatsEvidence { get; init; }

    /// <summary>Steps, as a trace prints them, that lead to the state at which the search and its budget begin.</summary>
    public string Prefix { get; init; } = "";

    public int NodeCount => Mode is QuorumMode.Majority or QuorumMode.LastManStanding ? 3 : 2;

    internal int AllNodes => (1 << NodeCount) - 1;
}

using Membership.Links;

namespace Membership.Quorum;

/// <summary>What the cluster is doing by itself. The names are public, as codes in lower case with hyphens.</summary>
public enum WaitStep
{
    /// <summary>The members agree on the next decision.</summary>
    Decision,
    Start,
    Stop,
    PackageUpgrade,

    /// <summary>The keeper repeats a status query that gave no answer.</summary>
    Check,
    Probe,
    Keeper,
    DaemonRestart,
    Disks,
    Leases,
    Grace,
    Watchdog,
    PowerQuery,

    /// <summary>The time in which an absent node may return before it is fenced.</summary>
    FencingDelay,
    Fencing,
    Replay,
    CatchUp,
    RoleChange,
    WitnessVote,
    StartWait,

    /// <summary>The time that an absent node has to stop a workload that it cannot kill.</summary>
    StopLimit,
}

/// <summary>A step of the cluster, with the node and the resource that it concerns.</summary>
public readonly record struct Wait(WaitStep Step, NodeId? Node = null, string Resource = "");

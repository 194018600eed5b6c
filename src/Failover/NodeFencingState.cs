using Membership.Failover.Fencing;
using Membership.Links;
using Membership.Replication;

namespace Membership.Failover;

/// <summary>What the cluster knows of the power of one machine.</summary>
/// <param name="Node">Which.</param>
/// <param name="Capabilities">Members that can do something about it, those first who would act first.</param>
public sealed record NodeFencingState(NodeId Node, IReadOnlyList<KeyValuePair<NodeId, FenceCapability>> Capabilities)
{
    /// <summary>A watchdog resets it so long after its last feed; zero: none that counts.</summary>
    public TimeSpan Watchdog { get; init; }

    /// <summary>Whose keeper switches it off now; null: nobody's.</summary>
    public NodeId? Executor { get; init; }

    /// <summary>Where in the order that was decided; names it. Default: nobody switches it off.</summary>
    public LogPosition DecidedAt { get; init; }

    /// <summary>An operator wants it off.</summary>
    public bool IsWantedOff { get; init; }

    /// <summary>It was switched off by the cluster, or may have been, and is switched on again as soon as nothing waits for it.</summary>
    public bool IsPowerOnPending { get; init; }

    /// <summary>It was switched on again, and has not come back yet.</summary>
    public bool IsBooting { get; init; }

    /// <summary>When it was switched off within the last hour, by where that was decided; at most <see cref="AttemptsPerHourMax"/>, but for what operators asked for.</summary>
    public IReadOnlyList<LogPosition> RecentAttempts { get; init; } = [];

    /// <summary>So often, and not again within the hour.</summary>
    public const int AttemptsPerHourMax = NodePowerRecord.AttemptsPerHourMax;

    /// <summary>How the last attempt to switch it off ended, a sentence; empty: there was none.</summary>
    public string Outcome { get; init; } = "";

    /// <summary>The stable code of <see cref="Outcome"/>: <c>off</c>, <c>failed</c> or <c>timed-out</c>. Empty if unknown.</summary>
    public string OutcomeCode { get; init; } = "";

    /// <summary>It is missing, and something waits for the certainty that it is off.</summary>
    public bool IsAwaited { get; init; }

    /// <summary>It is awaited, and somebody has to look at it: nothing that the cluster does is likely to end that.</summary>
    public bool NeedsOperator { get; init; }
}

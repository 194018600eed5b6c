using Membership.Failover.Fencing;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover;

/// <summary>The fencing state of one node.</summary>
/// <param name="Node">The node.</param>
/// <param name="Capabilities">The members that can operate its fence devices, in the order in which they act.</param>
public sealed record NodeFencingState(NodeId Node, IReadOnlyList<KeyValuePair<NodeId, FenceCapability>> Capabilities)
{
    /// <summary>The timeout of the node's watchdog; zero if it has no usable one.</summary>
    public TimeSpan Watchdog { get; init; }

    /// <summary>The member that is fencing the node now; null if none is.</summary>
    public NodeId? Executor { get; init; }

    /// <summary>The log position of the decision, which identifies the operation; the default value if none is in progress.</summary>
    public LogPosition DecidedAt { get; init; }

    /// <summary>An operator wants the node powered off.</summary>
    public bool IsWantedOff { get; init; }

    /// <summary>The cluster has, or may have, powered the node off, and will power it on once nothing is waiting for it.</summary>
    public bool IsPowerOnPending { get; init; }

    /// <summary>The node has been powered on again but has not rejoined yet.</summary>
    public bool IsBooting { get; init; }

    /// <summary>
    /// The decision positions of the last hour's attempts. Only operator commands can exceed <see cref="AttemptsPerHourMax"/>.
    /// </summary>
    public IReadOnlyList<LogPosition> RecentAttempts { get; init; } = [];

    /// <summary>The maximum number of automatic fencing attempts per node and hour.</summary>
    public const int AttemptsPerHourMax = NodePowerRecord.AttemptsPerHourMax;

    /// <summary>A sentence that describes the result of the last attempt; empty if there was none.</summary>
    public NodeText Outcome { get; init; } = NodeText.Empty;

    /// <summary>The stable code of <see cref="Outcome"/>: <c>off</c>, <c>failed</c> or <c>timed-out</c>. Empty if unknown.</summary>
    public string OutcomeCode { get; init; } = "";

    /// <summary>The node is absent, and something is waiting for proof that it is off.</summary>
    public bool IsAwaited { get; init; }

    /// <summary>The node is awaited, and the cluster is unlikely to obtain that proof without an operator.</summary>
    public bool NeedsOperator { get; init; }
}

using Membership.Links;

namespace Membership.Failover.Fencing;

/// <summary>What the cluster is doing by itself to prove that an absent node is down.</summary>
internal enum FencingOutlookKind : byte
{
    InProgress,

    /// <summary>The node's watchdog will have reset it.</summary>
    Watchdog,

    WillFence,

    /// <summary>A member is about to query the node's fence devices.</summary>
    Querying,

    /// <summary>The node has been fenced too often within the last hour.</summary>
    TooManyAttempts,

    DevicesSilent,

    /// <summary>The devices respond, but the node is not to be fenced.</summary>
    StatusOnly,
}

/// <summary>What the cluster is doing about an absent node, and which member does it.</summary>
internal sealed record FencingOutlook(FencingOutlookKind Kind, NodeId Member = default)
{
    public TimeSpan WatchdogWait { get; init; }

    /// <summary>What the fence devices said when they were last queried.</summary>
    public string DeviceOutput { get; init; } = "";

    /// <summary>The wait is expected to end without an operator.</summary>
    public bool IsEnough => Kind <= FencingOutlookKind.Querying;
}

using Membership.Links;

namespace Membership.Failover.Fencing;

/// <summary>The ways in which the cluster may prove by itself that an absent node is down.</summary>
internal enum FencingOutlookKind : byte
{
    InProgress,

    /// <summary>Only the grace has to pass. The answer "off" would end it early.</summary>
    Grace,

    /// <summary>The node's watchdog will have reset it.</summary>
    Watchdog,

    WillFence,

    /// <summary>The member has not met the node, and fences it once its own daemon has run for long enough.</summary>
    WillFenceAfterStartup,

    /// <summary>A member is about to query the node's fence devices.</summary>
    Querying,

    /// <summary>The node has been fenced too often within the last hour.</summary>
    TooManyAttempts,

    DevicesSilent,

    /// <summary>The devices respond, but the node is not to be fenced.</summary>
    StatusOnly,
}

/// <summary>The expected way to prove that an absent node is down, and the member that acts.</summary>
internal sealed record FencingOutlook(FencingOutlookKind Kind, NodeId Member = default)
{
    public TimeSpan WatchdogWait { get; init; }

    /// <summary>The output of the last query of the fence devices.</summary>
    public string DeviceOutput { get; init; } = "";

    /// <summary>The wait is expected to end without an operator.</summary>
    public bool IsEnough => Kind <= FencingOutlookKind.Querying;
}

using Membership.Failover;
using Membership.Links;

namespace Membership.Daemon.Timeline;

/// <summary>Why a resource stopped serving on a node.</summary>
/// <param name="Code">One of the stable codes below or of <see cref="StopCodes"/>, which <c>HistoryEvent.cause</c> reports.</param>
/// <param name="Text">A sentence for people.</param>
internal sealed record OutageCause(string Code, string Text)
{
    public const string NodeLost = "node-lost";
    public const string NodeLeft = StopCodes.NodeLeft;
    public const string QuorumLost = "quorum-lost";
    public const string LeaseExpired = "lease-expired";
    public const string Failed = StopCodes.Failed;
    public const string External = "external";

    /// <summary>The cause is not known, or the resource has not run yet.</summary>
    public static OutageCause None { get; } = new("", "");

    /// <summary>The estimated end of service, if that was earlier than the cluster noticed.</summary>
    public Instant? Since { get; init; }

    /// <summary>Service ended at an unknown time, while this node could not observe it.</summary>
    public bool IsUndated { get; init; }

    /// <summary>The code of a status reason that says the same, so that an entry need not say it twice.</summary>
    public string? SameAsReasonCode { get; init; }

    /// <summary>True if the keeper's own report of the end, which may be ordered later, is more exact than this cause.</summary>
    public bool YieldsToKeeperReport => Code is "" or NodeLost or LeaseExpired or Failed;
}

namespace Membership.Quorum;

/// <summary>The protocol versions up to 4 that added fields to a record or to a report. No decision depends on them.</summary>
/// <remarks>
/// The shorter encodings still arrive from two sources. One is the state directory of an earlier release. The other is a member that runs
/// the previous release: it encodes its first reports under version 0, or under the version on its disk, whatever the cluster uses.
/// </remarks>
public static class EarlierEncodings
{
    /// <summary>
    /// Records and replication messages carry their protocol version. The quorum record has the absent nodes and the witness's grant, a
    /// state report has the announced position, and a lock report lists the sessions that lost their locks.
    /// </summary>
    public const uint Versioned = 1;

    /// <summary>A lock report states whether the member's table may be stale.</summary>
    public const uint LockStaleness = 3;

    /// <summary>A lock report carries the restart leases.</summary>
    public const uint LockRestartLeases = 4;
}

namespace Membership.Failover;

/// <summary>The protocol versions at which the formats changed. Only readers use them.</summary>
/// <remarks>
/// Messages need them as well as disks: until its first state exchange ends, a daemon of release 0.3.0 encodes its report under the
/// version of its saved table, or under version 5.
/// </remarks>
internal static class EarlierVersions
{
    /// <summary>Added restart leases, absences, permanent confirmations and several possible holders of a resource.</summary>
    public const uint RestartLeases = 1;

    /// <summary>Added the fencing records, fence devices and watchdogs.</summary>
    public const uint Fencing = 2;

    /// <summary>Replaced the layout of the table. Later versions only add to it.</summary>
    public const uint CurrentLayout = 4;

    /// <summary>Added the operator commands to the table and to a member's report.</summary>
    public const uint MergedCommands = 7;

    /// <summary>Added the restart lease and the timed grants to a member's report.</summary>
    public const uint MergedLeases = 7;

    /// <summary>Added the origin to a request for a promotion.</summary>
    public const uint RequestOrigins = 7;
}

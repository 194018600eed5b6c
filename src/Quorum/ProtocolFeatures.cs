namespace Membership.Quorum;

/// <summary>
/// The protocol version of each feature that is newer than <see cref="ProtocolVersions.Oldest"/>. A feature is active when
/// <c>version &gt;= ProtocolFeatures.Name</c>.
/// </summary>
public static class ProtocolFeatures
{
    /// <summary>The keepers prevent every start of an exclusive unit that the cluster has not allowed.</summary>
    public const uint UnitGates = ProtocolVersions.V8;

    /// <summary>A daemon reports its predecessor's last primary view, so frozen processes on other nodes can resume.</summary>
    public const uint InheritedViews = ProtocolVersions.V8;

    /// <summary>A service is exclusive by default if the cluster can prove that each of its nodes is down.</summary>
    public const uint ProtectedServices = ProtocolVersions.V8;

    /// <summary>A lost grant of a workload that its keeper cannot kill lasts until the stop limit has passed.</summary>
    public const uint StopLimitTerms = ProtocolVersions.V8;

    /// <summary>An exclusive grant that the table had written off is superseded by any later one, even if that has ended too.</summary>
    public const uint WrittenOffGrants = ProtocolVersions.V8;

    /// <summary>A standby reports the failing check of an address, and an address's <c>restarts</c> may be set to the default.</summary>
    public const uint CheckedAddresses = ProtocolVersions.V8;

    /// <summary>The token of a deleted checkpoint still fences earlier holders.</summary>
    public const uint DeletedTokens = ProtocolVersions.V8;

    /// <summary>A node without <c>off_within</c> has a time that suffices for the usual fence agents.</summary>
    public const uint SafeOffWithin = ProtocolVersions.V8;

    /// <summary>A held resource that no probe could find again is not forgotten when it is removed.</summary>
    public const uint KeepsUnfindableResources = ProtocolVersions.V8;

    /// <summary>The copy with the longest log is promoted, and a restarted one waits for a peer that <c>min_in_sync</c> needs.</summary>
    public const uint LongestLog = ProtocolVersions.V8;

    /// <summary>The retries of a resource that has failed everywhere leave its group's disk, and the processes on it, alone.</summary>
    public const uint UndisturbedRepairs = ProtocolVersions.V8;

    /// <summary>A move of a primary ends if it cannot be carried out.</summary>
    public const uint FailedMovesEnd = ProtocolVersions.V8;

    /// <summary>The daemons keep the last copies of replicated states, and every one of them answers a search for those.</summary>
    public const uint Parking = ProtocolVersions.V8;
}

namespace Membership.Failover.EarlierFormats;

/// <summary>The protocol versions at which the formats changed.</summary>
internal static class EarlierVersions
{
    /// <summary>Added restart leases, absences, permanent confirmations and several possible holders of a resource.</summary>
    public const uint RestartLeases = 1;

    /// <summary>Added the fencing records, fence devices and watchdogs.</summary>
    public const uint Fencing = 2;

    private const uint Last = 3;

    /// <summary>Returns true if data of this protocol version has one of the earlier formats.</summary>
    public static bool Includes(uint protocolVersion) => protocolVersion <= Last;
}

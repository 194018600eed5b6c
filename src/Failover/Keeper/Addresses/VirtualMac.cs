using System.Net.NetworkInformation;

namespace Membership.Keeper.Addresses;

/// <summary>A MAC address that moves with a virtual IP.</summary>
/// <param name="Device">The name of its macvlan device.</param>
internal sealed record VirtualMac(PhysicalAddress Address, string Device);

/// <summary>A virtual MAC address whose frames pass an interface only while the lease is valid.</summary>
internal sealed record GuardedMac(PhysicalAddress Address, string Interface)
{
    /// <summary>The end of the name of its nftables table.</summary>
    public string TableSuffix => $"_{Interface}_{Address}";
}

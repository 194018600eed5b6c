using System.Net;

namespace Membership.Keeper.Addresses;

/// <summary>An address on an interface. An IPv4 address can be there several times, with different prefix lengths.</summary>
/// <param name="Interface">The index of the interface.</param>
/// <param name="IsGlobal">The address has global scope, unlike loopback and link-local addresses.</param>
/// <param name="Order">Greater for an address that was added later. IPv4 takes the earliest suitable address as the source.</param>
internal sealed record InterfaceAddress(IPAddress Address, int Interface, int PrefixLength, bool IsGlobal, long Order)
{
    public IPNetwork Subnet { get; } = GetSubnet(Address, PrefixLength);

    public static IPNetwork GetSubnet(IPAddress address, int prefixLength)
    {
        var bytes = address.GetAddressBytes();
        for (var bit = prefixLength; bit < bytes.Length * 8; bit++) bytes[bit / 8] &= (byte)~(0x80 >> (bit % 8));
        return new IPNetwork(new IPAddress(bytes), prefixLength);
    }
}

using System.Net;
using System.Net.Sockets;
using Membership.Linux;

namespace Membership.Keeper.Addresses;

/// <summary>Keeps a virtual IP on its interface in such a way that the host does not take it as the source of its connections.</summary>
/// <remarks>
/// An IPv4 address stays behind the host's own. While that is absent, it is a /32, so that no route leads through it. Each change adds the
/// new entry before it removes the old one, so connections and routes that use the address stay. The methods that return a number return 0
/// or an errno. Calls must not overlap.
/// </remarks>
internal sealed class AddressAssignment(
    InterfaceMonitor interfaces, HostInterface nic, IPAddress address, int prefixLength, TimeProvider time)
{
    private const int FullLength = 32;

    /// <summary>How long the host's address may be absent despite a carrier. After that, the virtual IP serves the subnet alone.</summary>
    public static readonly TimeSpan HostAddressTimeout = TimeSpan.FromSeconds(10);

    private bool _expectsHostAddress;
    private long? _absentSince;

    /// <summary>See <see cref="IpSettings.Label"/>.</summary>
    public string? Label { get; init; }

    public HostInterface Interface => nic;

    public IPAddress Address => address;

    /// <summary>Greater for an address that was added later, and 0 for one that is missing.</summary>
    public long Order => interfaces.ListEntries(nic, address) is [var entry, ..] ? entry.Order : 0;

    /// <summary>The host has an address of this family on the interface, in whichever subnet.</summary>
    public bool HasHostAddress => FindHostAddress() is not null;

    private bool IsIpv4 => address.AddressFamily is AddressFamily.InterNetwork;

    /// <summary>Looks at the interface, and returns true if the host's own address in the subnet is gone and may still return.</summary>
    public bool AwaitsHostAddress()
    {
        var isPresent = FindHostAddress()?.Subnet.Contains(address) == true;
        _absentSince = isPresent || !interfaces.HasCarrier(nic) ? null : _absentSince ?? time.GetTimestamp();
        var isOverdue = _absentSince is { } since && time.GetElapsedTime(since) >= HostAddressTimeout;
        _expectsHostAddress = isPresent || (_expectsHostAddress && !isOverdue);
        return _expectsHostAddress && !isPresent;
    }

    public int Add() => interfaces.AddAddresses([PrepareAddition()])[0];

    /// <summary>Returns what <see cref="InterfaceMonitor.AddAddresses"/> needs to add the address together with others.</summary>
    public AddressEntry PrepareAddition()
    {
        interfaces.MarkVirtual(address, InterfaceAddress.GetSubnet(address, prefixLength));
        return new AddressEntry(nic, address, ChooseLength(), Label);
    }

    /// <summary>Takes the address over from a previous keeper. Returns false if it is not on the interface.</summary>
    public bool TryAdopt()
    {
        interfaces.MarkVirtual(address, InterfaceAddress.GetSubnet(address, prefixLength));
        if (interfaces.ListEntries(nic, address) is not [var entry, ..]) return false;
        _expectsHostAddress = IsIpv4 && entry.PrefixLength != prefixLength;
        return interfaces.UpdateAddress(nic, address, entry.PrefixLength) == 0;
    }

    /// <summary>
    /// Corrects the prefix length and the position of an IPv4 address. A missing address stays missing. Without a carrier, the address is
    /// removed instead of becoming a /32.
    /// </summary>
    public int Arrange()
    {
        var length = ChooseLength();
        if (!IsIpv4 || interfaces.ListEntries(nic, address) is not [_, ..] entries) return 0;

        // NetworkManager may be clearing the interface. It would miss a new entry, and then leave the interface to whoever added that.
        if (!interfaces.HasCarrier(nic)) return entries.Exists(entry => entry.PrefixLength < length) ? Remove() : 0;
        var isInFront = FindHostAddress() is { } own && own.Interface == nic.Index
            && entries.Exists(entry => entry.PrefixLength == length && entry.Order < own.Order);
        if (isInFront && Replace(length == FullLength ? FullLength - 1 : FullLength) is not 0 and var errno) return errno;
        return isInFront || entries.Exists(entry => entry.PrefixLength != length) ? Replace(length) : 0;
    }

    /// <summary>Returns what <see cref="InterfaceMonitor.RemoveAddresses"/> needs to remove the address together with others.</summary>
    /// <remarks>The configured entry is always included, because the kernel reports a new IPv6 address some milliseconds late.</remarks>
    public IEnumerable<AddressEntry> ListRemovals() => interfaces.ListEntries(nic, address).Select(static entry => entry.PrefixLength)
        .Append(prefixLength).Distinct().Select(length => new AddressEntry(nic, address, length));

    public int Remove() => RemoveExcept(keptLength: null);

    private int ChooseLength() => AwaitsHostAddress() && IsIpv4 ? FullLength : prefixLength;

    private InterfaceAddress? FindHostAddress() =>
        interfaces.ListHostAddresses(address).FirstOrDefault(each => each.Interface == (nic.VirtualMacParent ?? nic.Index));

    private int Replace(int length) =>
        interfaces.AddAddresses([new(nic, address, length, Label)])[0] is not (0 or Libc.Eexist) and var errno
            ? errno
            : RemoveExcept(length);

    private int RemoveExcept(int? keptLength) => interfaces.ListEntries(nic, address)
        .Where(entry => entry.PrefixLength != keptLength)
        .Select(entry => interfaces.RemoveAddress(nic, address, entry.PrefixLength))
        .FirstOrDefault(static errno => errno is not (0 or Libc.Eaddrnotavail or Libc.Enodev));
}

using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Membership.Linux;

namespace Membership.Keeper.Addresses;

/// <summary>A cache of the host's network interfaces and their addresses, built from netlink messages.</summary>
internal sealed class InterfaceTable
{
    private const int NewLink = 16;
    private const int DeleteLink = 17;
    private const int GetLink = 18;
    private const int NewAddress = 20;
    private const int DeleteAddress = 21;
    private const int GetAddress = 22;
    private const int LinkHeaderBytes = 16;
    private const int AddressHeaderBytes = 8;
    private const uint CarrierFlag = 0x10000;
    private const int MacBytes = 6;

    private readonly Dictionary<int, (HostInterface Interface, bool HasCarrier)> _interfaces = [];
    private readonly Dictionary<IPAddress, List<InterfaceAddress>> _addresses = [];
    private long _addedCount;

    /// <summary>Whether the table was initialized from a full dump. If not, it contains only the changes received so far.</summary>
    public bool IsLoaded { get; private init; }

    public IEnumerable<InterfaceAddress> Addresses => _addresses.Values.SelectMany(static each => each);

    /// <summary>The indexes of the interfaces that have a carrier.</summary>
    public IEnumerable<int> Connected => _interfaces.Keys.Where(HasCarrier);

    /// <summary>Loads all current interfaces and addresses from the kernel.</summary>
    public static InterfaceTable Load(Netlink kernel)
    {
        var table = new InterfaceTable { IsLoaded = true };
        // An interrupted dump is acceptable: changes made during it also arrive as notifications.
        foreach (var (requestType, header) in new[] { (GetLink, LinkHeaderBytes), (GetAddress, AddressHeaderBytes) })
        {
            if (kernel.SendAndReceive(
                table.ApplyMessage, Netlink.BuildMessage(requestType, Netlink.RequestFlag | Netlink.DumpFlag, new byte[header]))
                    is not (0 or Libc.Eintr) and var errno)
                throw new ResourceException($"cannot list the network interfaces: {Libc.Describe(errno)}");
        }

        return table;
    }

    public HostInterface? FindByName(string name) => _interfaces.Values.FirstOrDefault(each => each.Interface.Name == name).Interface;

    public HostInterface? FindByIndex(int index) => _interfaces.GetValueOrDefault(index).Interface;

    public HostInterface? FindInterfaceWithAddress(IPAddress address) =>
        _addresses.TryGetValue(WithoutScope(address), out var owners) && _interfaces.TryGetValue(owners[0].Interface, out var known)
            ? known.Interface
            : null;

    public (HostInterface Interface, int PrefixLength)? FindAssignment(IPAddress address) =>
        FindInterfaceWithAddress(address) is { } nic ? (nic, _addresses[WithoutScope(address)][0].PrefixLength) : null;

    public bool HasCarrier(int nic) => _interfaces.TryGetValue(nic, out var known) && known.HasCarrier;

    public bool HasAddress(int nic, IPAddress address) =>
        _addresses.TryGetValue(WithoutScope(address), out var owners) && owners.Exists(owner => owner.Interface == nic);

    public List<InterfaceAddress> ListEntries(int nic, IPAddress address) =>
        _addresses.GetValueOrDefault(WithoutScope(address))?.FindAll(owner => owner.Interface == nic) ?? [];

    public bool IsLocalMac(ReadOnlySpan<byte> mac)
    {
        foreach (var (nic, _) in _interfaces.Values)
        {
            if (nic.Mac.AsSpan().SequenceEqual(mac)) return true;
        }

        return false;
    }

    /// <summary>Returns the prefix length of the interface's subnet that contains the address, or null if none does.</summary>
    public int? FindPrefixLength(int nic, IPAddress address)
    {
        // A virtual IP that waits for the host's address has the full length, which says nothing about the subnet.
        var lengths = Addresses.Where(each => each.Interface == nic && each.Subnet.Contains(address)).ToLookup(
            each => each.PrefixLength < address.GetAddressBytes().Length * 8, static each => (int?)each.PrefixLength);
        return lengths[true].Max() ?? lengths[false].Max();
    }

    /// <summary>Applies all netlink messages in one datagram.</summary>
    public void ApplyMessages(ReadOnlyMemory<byte> messages)
    {
        foreach (var (type, _, _, body) in Netlink.Messages(messages)) ApplyMessage(type, body);
    }

    private void ApplyMessage(int type, ReadOnlyMemory<byte> body)
    {
        if (type is NewLink or DeleteLink) ApplyLinkMessage(type, body);
        else if (type is NewAddress or DeleteAddress) ApplyAddressMessage(type, body);
    }

    private void ApplyLinkMessage(int type, ReadOnlyMemory<byte> body)
    {
        if (body.Span[0] != 0) return;   // Ignore bridge port notifications: the port still exists as an interface.
        var index = BinaryPrimitives.ReadInt32LittleEndian(body.Span[4..]);
        if (type == DeleteLink)
        {
            _interfaces.Remove(index);
            foreach (var address in _addresses.Keys.ToList()) RemoveAddressEntries(address, owner => owner.Interface == index);
            return;
        }

        var (name, mac, parent, isMacvlan) = ("", Array.Empty<byte>(), 0, false);
        foreach (var (attribute, value) in Netlink.ParseAttributes(body[LinkHeaderBytes..]))
        {
            if (attribute == 1 && value.Length == MacBytes) mac = value.ToArray();
            else if (attribute == 3) name = Encoding.UTF8.GetString(value.Span).TrimEnd('\0');
            else if (attribute == 5) parent = BinaryPrimitives.ReadInt32LittleEndian(value.Span);
            else if (attribute == 18)
                isMacvlan = Netlink.ParseAttributes(value).Any(static info => info.Value.Span.StartsWith("macvlan"u8));
        }

        var hasVirtualMac = isMacvlan && VirtualMacDevices.IsDeviceName(name);
        var nic = new HostInterface(name, index, mac) { VirtualMacParent = hasVirtualMac ? parent : null };
        _interfaces[index] = (nic, (BinaryPrimitives.ReadUInt32LittleEndian(body.Span[8..]) & CarrierFlag) != 0);
    }

    private void ApplyAddressMessage(int type, ReadOnlyMemory<byte> body)
    {
        var attributes = Netlink.ParseAttributes(body[AddressHeaderBytes..])
            .ToLookup(static attribute => attribute.Type, static attribute => attribute.Value);
        // On a point-to-point link, IFA_LOCAL (2) is the local address and IFA_ADDRESS (1) is the peer's.
        if ((attributes[2].Any() ? attributes[2] : attributes[1]).FirstOrDefault() is not { Length: > 0 } bytes) return;
        var address = new IPAddress(bytes.Span);
        var (nic, prefixLength) = (BinaryPrimitives.ReadInt32LittleEndian(body.Span[4..]), (int)body.Span[1]);
        if (type == DeleteAddress) RemoveAddressEntries(address, each => each.Interface == nic && each.PrefixLength == prefixLength);

        // The kernel also reports an address when its lifetime is renewed or it is promoted. It keeps its place then.
        if (type == DeleteAddress || ListEntries(nic, address).Exists(each => each.PrefixLength == prefixLength)) return;
        var owner = new InterfaceAddress(address, nic, prefixLength, IsGlobal: body.Span[3] == 0, ++_addedCount);
        if (_addresses.TryGetValue(address, out var owners)) owners.Add(owner);
        else _addresses[address] = [owner];
    }

    private void RemoveAddressEntries(IPAddress address, Predicate<InterfaceAddress> condition)
    {
        if (_addresses.TryGetValue(address, out var owners) && owners.RemoveAll(condition) > 0 && owners.Count == 0)
            _addresses.Remove(address);
    }

    /// <summary>Strips the IPv6 scope ID, because the same address may appear with or without one.</summary>
    private static IPAddress WithoutScope(IPAddress address) =>
        address is { AddressFamily: AddressFamily.InterNetworkV6, ScopeId: not 0 } ? new(address.GetAddressBytes()) : address;
}

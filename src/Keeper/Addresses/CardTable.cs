using System.Buffers.Binary;
using System.Net;
using System.Text;

namespace Membership.Keeper.Addresses;

/// <summary>A cache of the host's network interfaces and their addresses, built from netlink messages.</summary>
internal sealed class CardTable
{
    private const int NewLink = 16;
    private const int DeleteLink = 17;
    private const int GetLink = 18;
    private const int NewAddress = 20;
    private const int DeleteAddress = 21;
    private const int GetAddress = 22;
    private const int LinkHeaderBytes = 16;
    private const int AddressHeaderBytes = 8;
    private const uint Carrier = 0x10000;
    private const int HardwareBytes = 6;

    private readonly Dictionary<int, (NetworkCard Card, bool HasCarrier)> _cards = [];
    private readonly Dictionary<IPAddress, List<(int Card, int PrefixLength)>> _addresses = [];

    /// <summary>Whether the table was initialized from a full dump. If not, it contains only the changes received so far.</summary>
    public bool IsLoaded { get; private init; }

    /// <summary>Loads all current interfaces and addresses from the kernel.</summary>
    public static CardTable Load(Netlink kernel)
    {
        var table = new CardTable { IsLoaded = true };
        // An interrupted dump is acceptable: changes made during it also arrive as notifications.
        foreach (var (question, header) in new[] { (GetLink, LinkHeaderBytes), (GetAddress, AddressHeaderBytes) })
        {
            if (kernel.Exchange(table.Read, Netlink.Message(question, Netlink.Request | Netlink.Dump, new byte[header])) is not (0 or Posix.Eintr) and var errno) throw new ResourceException($"cannot list the network interfaces: {Posix.Describe(errno)}");
        }

        return table;
    }

    public NetworkCard? Find(string name) => _cards.Values.FirstOrDefault(each => each.Card.Name == name).Card;

    public NetworkCard? Owner(IPAddress address) => _addresses.TryGetValue(Plain(address), out var owners) && _cards.TryGetValue(owners[0].Card, out var known) ? known.Card : null;

    public bool HasCarrier(int card) => _cards.TryGetValue(card, out var known) && known.HasCarrier;

    public bool Has(int card, IPAddress address) => _addresses.TryGetValue(Plain(address), out var owners) && owners.Exists(owner => owner.Card == card);

    public bool IsOwn(ReadOnlySpan<byte> hardware)
    {
        foreach (var (card, _) in _cards.Values)
        {
            if (card.Hardware.AsSpan().SequenceEqual(hardware)) return true;
        }

        return false;
    }

    /// <summary>Returns the prefix length of the interface's subnet that contains the address, or null if none does.</summary>
    public int? PrefixLengthOf(int card, IPAddress address)
    {
        // If the address is already configured (by a previous keeper), use its own prefix length.
        if (_addresses.TryGetValue(Plain(address), out var owners) && owners.Find(owner => owner.Card == card) is { PrefixLength: > 0 } own) return own.PrefixLength;
        return _addresses.Where(each => each.Key.AddressFamily == address.AddressFamily)
            .SelectMany(each => each.Value.Where(owner => owner.Card == card && NetworkOf(each.Key, owner.PrefixLength).Contains(address)))
            .Max(static owner => (int?)owner.PrefixLength);
    }

    /// <summary>Applies all netlink messages in one datagram.</summary>
    public void Read(ReadOnlyMemory<byte> messages)
    {
        foreach (var (type, _, _, body) in Netlink.Messages(messages)) Read(type, body);
    }

    private void Read(int type, ReadOnlyMemory<byte> body)
    {
        if (type is NewLink or DeleteLink) ReadLink(type, body);
        else if (type is NewAddress or DeleteAddress) ReadAddress(type, body);
    }

    private void ReadLink(int type, ReadOnlyMemory<byte> body)
    {
        if (body.Span[0] != 0) return;   // Ignore bridge port notifications: the port still exists as an interface.
        var index = BinaryPrimitives.ReadInt32LittleEndian(body.Span[4..]);
        if (type == DeleteLink)
        {
            _cards.Remove(index);
            foreach (var address in _addresses.Keys.ToList()) Forget(address, owner => owner.Card == index);
            return;
        }

        var (name, hardware) = ("", Array.Empty<byte>());
        foreach (var (attribute, value) in Netlink.Attributes(body[LinkHeaderBytes..]))
        {
            if (attribute == 1 && value.Length == HardwareBytes) hardware = value.ToArray();
            else if (attribute == 3) name = Encoding.UTF8.GetString(value.Span).TrimEnd('\0');
        }

        _cards[index] = (new NetworkCard(name, index, hardware), (BinaryPrimitives.ReadUInt32LittleEndian(body.Span[8..]) & Carrier) != 0);
    }

    private void ReadAddress(int type, ReadOnlyMemory<byte> body)
    {
        var attributes = Netlink.Attributes(body[AddressHeaderBytes..]).ToLookup(static attribute => attribute.Type, static attribute => attribute.Value);
        // On a point-to-point link, IFA_LOCAL (2) is the local address and IFA_ADDRESS (1) is the peer's.
        if ((attributes[2].Any() ? attributes[2] : attributes[1]).FirstOrDefault() is not { Length: > 0 } bytes) return;
        var address = new IPAddress(bytes.Span);
        var owner = (Card: BinaryPrimitives.ReadInt32LittleEndian(body.Span[4..]), PrefixLength: (int)body.Span[1]);
        Forget(address, each => each == owner);
        if (type == DeleteAddress) return;
        if (_addresses.TryGetValue(address, out var owners)) owners.Add(owner);
        else _addresses[address] = [owner];
    }

    private void Forget(IPAddress address, Predicate<(int Card, int PrefixLength)> condition)
    {
        if (_addresses.TryGetValue(address, out var owners) && owners.RemoveAll(condition) > 0 && owners.Count == 0) _addresses.Remove(address);
    }

    /// <summary>Strips the IPv6 scope ID, because the same address may appear with or without one.</summary>
    private static IPAddress Plain(IPAddress address) => new(address.GetAddressBytes());

    private static IPNetwork NetworkOf(IPAddress address, int prefixLength)
    {
        var bytes = address.GetAddressBytes();
        for (var bit = prefixLength; bit < bytes.Length * 8; bit++) bytes[bit / 8] &= (byte)~(0x80 >> (bit % 8));
        return new IPNetwork(new IPAddress(bytes), prefixLength);
    }
}

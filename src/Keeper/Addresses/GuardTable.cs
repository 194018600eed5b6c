using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using System.Text;

namespace Membership.Keeper.Addresses;

/// <summary>Builds the netlink messages for an nftables table that blocks a set of addresses as soon as the lease expires. Several messages form one transaction.</summary>
/// <remarks>
/// The lease is represented by a set with one element that has a timeout. While the element exists, the table accepts all packets. After it expires, the table drops packets to and from the guarded addresses.
/// The element is the table's EtherType, so the same match also works for neighbour messages, which do not carry the address in the usual header field.
/// </remarks>
internal sealed class GuardTable
{
    /// <summary>The index of the interface <c>lo</c> in every network namespace.</summary>
    public const int Loopback = 1;

    // The constants here and the attribute numbers below come from linux/netfilter/nf_tables.h.
    private const int Subsystem = 10 << 8;
    private const int NewTable = Subsystem | 0;
    private const int GetTable = Subsystem | 1;
    private const int DeleteTable = Subsystem | 2;
    private const int NewChain = Subsystem | 3;
    private const int NewRule = Subsystem | 6;
    private const int NewSet = Subsystem | 9;
    private const int NewElement = Subsystem | 12;
    private const int GetElement = Subsystem | 13;
    private const int DeleteElement = Subsystem | 14;
    private const int GetGeneration = Subsystem | 16;
    private const int BatchBegin = 0x10;
    private const int BatchEnd = 0x11;

    private const int Nested = 0x8000;
    private const string Lease = "lease";
    private const string Addresses = "addresses";
    private const string Tickets = "tickets";
    private const string Renew = "renew";
    private const int GuardPriority = -300;
    private const int RenewalPriority = -500;   // A firewall might drop renewal frames because of their addresses.
    private const int MetaProtocol = 1;
    private const int MetaMark = 3;
    private const int MetaInterface = 4;
    private const int Drop = 0;
    private const int Accept = 1;
    private const int ProtocolType = 10;   // nft's key type ID, which only affects how the rules are displayed.
    private const int HasTimeouts = 0x10;

    /// <summary>The parameters that differ between IPv4, ARP and IPv6. The offsets locate the destination and source addresses in the header.</summary>
    private sealed record ProtocolLayout(byte Number, ushort Protocol, int AddressType, int AddressBytes, int HookIn, int HookOut, int TargetOffset, int SourceOffset);

    private static readonly ProtocolLayout Ipv4 = new(2, 0x0800, AddressType: 7, AddressBytes: 4, HookIn: 0, HookOut: 3, TargetOffset: 16, SourceOffset: 12);
    private static readonly ProtocolLayout Arp = new(3, 0x0806, AddressType: 7, AddressBytes: 4, HookIn: 0, HookOut: 1, TargetOffset: 24, SourceOffset: 14);

    /// <summary>The IPv6 parameters. They also cover neighbour discovery, because an advertisement is sent from the advertised address.</summary>
    private static readonly ProtocolLayout Ipv6 = new(10, 0x86DD, AddressType: 8, AddressBytes: 16, HookIn: 0, HookOut: 3, TargetOffset: 24, SourceOffset: 8);

    private readonly ProtocolLayout _layout;
    private readonly string _name;

    private GuardTable(ProtocolLayout layout, string name) => (_layout, _name) = (layout, name);

    /// <summary>The EtherType of the packets that this table filters.</summary>
    public ushort EtherType => _layout.Protocol;

    /// <summary>Returns the tables needed to guard an address family: IPv4 and ARP, or IPv6.</summary>
    public static IReadOnlyList<GuardTable> ForFamily(AddressFamily family, string name) =>
        family is AddressFamily.InterNetwork ? [new GuardTable(Ipv4, name), new GuardTable(Arp, name)] : [new GuardTable(Ipv6, name)];

    /// <summary>Wraps messages in a batch that the kernel applies atomically.</summary>
    public static byte[][] Transaction(IEnumerable<byte[]> messages) => [Batch(BatchBegin), .. messages, Batch(BatchEnd)];

    /// <summary>Builds a request for the rule set's generation counter. <see cref="ReadGeneration"/> parses the response.</summary>
    public static byte[] BuildGenerationQuery() => Netlink.Message(GetGeneration, Netlink.Request | Netlink.Acknowledge, [0, 0, 0, 0]);

    /// <inheritdoc cref="BuildGenerationQuery"/>
    public static uint ReadGeneration(ReadOnlyMemory<byte> body) => BinaryPrimitives.ReadUInt32BigEndian(Netlink.Attributes(body[4..]).First(static attribute => attribute.Type == 1).Value.Span);

    /// <summary>Builds a request that lists all tables. <see cref="ReadTable"/> parses each response.</summary>
    public static byte[] BuildTablesQuery() => Netlink.Message(GetTable, Netlink.Request | Netlink.Dump, [0, 0, 0, 0]);

    /// <summary>Parses a listed table's family, name and unique handle.</summary>
    public static ListedTable ReadTable(ReadOnlyMemory<byte> body)
    {
        var attributes = Netlink.Attributes(body[4..]).ToDictionary(static attribute => attribute.Type, static attribute => attribute.Value);
        return new ListedTable(body.Span[0], Encoding.ASCII.GetString(attributes[1].Span).TrimEnd('\0'), BinaryPrimitives.ReadUInt64BigEndian(attributes[4].Span));
    }

    /// <summary>Parses the milliseconds until a set element expires from a query response. Returns null if the element has no timeout.</summary>
    public static long? ReadRemaining(ReadOnlyMemory<byte> body) =>
        Netlink.Attributes(body[4..]).Where(static attribute => attribute.Type == 3)
            .SelectMany(static elements => Netlink.Attributes(elements.Value))
            .SelectMany(static element => Netlink.Attributes(element.Value))
            .Where(static attribute => attribute.Type == 5)
            .Select(static expiration => (long?)BinaryPrimitives.ReadInt64BigEndian(expiration.Value.Span)).FirstOrDefault();

    /// <summary>Returns the guard table for a listed table, or null if keepers do not use its family.</summary>
    public static GuardTable? FromListed(ListedTable found) => new[] { Ipv4, Arp, Ipv6 }.FirstOrDefault(layout => layout.Number == found.Family) is { } layout ? new GuardTable(layout, found.Name) : null;

    /// <summary>Returns whether a listed table has this table's family and name.</summary>
    public bool Matches(ListedTable found) => found.Family == _layout.Number && found.Name == _name;

    /// <summary>Returns whether this table handles the address's family.</summary>
    public bool HandlesFamilyOf(IPAddress address) => address.GetAddressBytes().Length == _layout.AddressBytes;

    /// <summary>Builds messages that delete the table. They succeed even if it does not exist.</summary>
    public IEnumerable<byte[]> BuildDelete() => [Message(NewTable, Netlink.Create), Message(DeleteTable, 0)];

    /// <summary>Builds messages that recreate the table empty, with no guarded addresses and no lease element.</summary>
    public IEnumerable<byte[]> BuildCreate() =>
    [
        .. BuildDelete(), Message(NewTable, Netlink.Create),
        Set(Lease, 1, ProtocolType, sizeof(ushort), HasTimeouts), Set(Addresses, 2, _layout.AddressType, _layout.AddressBytes, 0),
        .. Chain("in", _layout.HookIn, _layout.TargetOffset), .. Chain("out", _layout.HookOut, _layout.SourceOffset),
    ];

    /// <summary>Builds a message that adds the lease element with the given timeout. After <see cref="BuildDeleteLease"/> in the same transaction, it renews the lease.</summary>
    public byte[] BuildAddLease(long milliseconds) => Elements(NewElement, Lease, [Netlink.Attribute(Nested | 1, Long(4, milliseconds), Key(Protocol()))]);

    /// <summary>Builds a message that deletes the lease element. If the element has already expired, the whole transaction fails.</summary>
    public byte[] BuildDeleteLease() => Elements(DeleteElement, Lease, [Netlink.Attribute(Nested | 1, Key(Protocol()))]);

    /// <summary>Builds the chain that lets frames with the given packet mark renew the lease element. See <see cref="PacketRenewal"/>.</summary>
    public IEnumerable<byte[]> BuildRenewalChain(int mark)
    {
        var (ticket, step) = (Payload(_layout.SourceOffset), Payload(_layout.TargetOffset));
        byte[] EqualsStep(int number) => Compare(0, RenewalFrames.EncodeAddress(_layout.AddressBytes, number));
        return
        [
            Set(Tickets, 3, _layout.AddressType, _layout.AddressBytes, HasTimeouts), BaseChain(Renew, _layout.HookIn, RenewalPriority),
            // meta mark != MARK accept; iif != lo accept
            Rule(Renew, Meta(MetaMark), Compare(1, BitConverter.GetBytes(mark)), Verdict(Accept)),
            Rule(Renew, Meta(MetaInterface), Compare(1, BitConverter.GetBytes(Loopback)), Verdict(Accept)),
            // ip daddr STEP add @tickets { ip saddr timeout 20ms } drop
            Rule(Renew, step, EqualsStep(RenewalFrames.IssueTicketStep), ticket, Store(Tickets, 0, RenewalFrames.TicketMilliseconds), Verdict(Drop)),
            // meta protocol != @lease drop (a packet must never revive an expired lease)
            Rule(Renew, Meta(MetaProtocol), Expression("lookup", Text(1, Lease), Number(2, 1), Number(5, 1)), Verdict(Drop)),
            // ip daddr STEP ip saddr @tickets update @lease { meta protocol timeout TIMEOUT }
            .. RenewalFrames.Timeouts.Select((timeout, index) =>
                Rule(Renew, step, EqualsStep(index + 1), ticket, Lookup(Tickets), Meta(MetaProtocol), Store(Lease, 1, timeout))),
            Rule(Renew, Verdict(Drop)),
        ];
    }

    /// <summary>Builds a query for the lease element, which needs no transaction. <see cref="ReadRemaining"/> parses the response.</summary>
    public byte[] BuildLeaseQuery() => Elements(GetElement, Lease, [Netlink.Attribute(Nested | 1, Key(Protocol()))]);

    /// <summary>Builds a query for a renewal ticket's set element, like <see cref="BuildLeaseQuery"/>.</summary>
    public byte[] BuildTicketQuery(int ticket) =>
        Elements(GetElement, Tickets, [Netlink.Attribute(Nested | 1, Key(RenewalFrames.EncodeAddress(_layout.AddressBytes, ticket)))]);

    /// <summary>Builds a message that adds addresses to the guarded set.</summary>
    public byte[] BuildAddAddresses(IEnumerable<IPAddress> addresses) => Elements(NewElement, Addresses, Keys(addresses));

    /// <summary>Builds a message that removes addresses from the guarded set. It fails if any of them is missing.</summary>
    public byte[] BuildRemoveAddresses(IEnumerable<IPAddress> addresses) => Elements(DeleteElement, Addresses, Keys(addresses));

    private static byte[] Batch(int type) => Netlink.Message(type, Netlink.Request, [0, 0, 0, Subsystem >> 8]);

    private IEnumerable<byte[]> Chain(string name, int hook, int addressOffset) =>
    [
        BaseChain(name, hook, GuardPriority),
        // meta protocol @lease accept
        Rule(name, Meta(MetaProtocol), Lookup(Lease), Verdict(Accept)),
        // ip daddr @addresses drop
        Rule(name, Payload(addressOffset), Lookup(Addresses), Verdict(Drop)),
    ];

    private byte[] BaseChain(string name, int hook, int priority) =>
        Message(NewChain, Netlink.Create, Text(3, name),
            Netlink.Attribute(Nested | 4, Number(1, hook), Number(2, priority)), Text(7, "filter"));

    private static byte[] Meta(int key) => Expression("meta", Number(1, 1), Number(2, key));

    private byte[] Payload(int addressOffset) =>
        Expression("payload", Number(1, 1), Number(2, 1), Number(3, addressOffset), Number(4, _layout.AddressBytes));

    /// <param name="relation">The comparison operator: 0 for equal, 1 for not equal.</param>
    private static byte[] Compare(int relation, byte[] value) =>
        Expression("cmp", Number(1, 1), Number(2, relation), Netlink.Attribute(Nested | 3, Netlink.Attribute(1, value)));

    /// <param name="operation">0 adds the element. 1 also restarts its timeout if it already exists.</param>
    private static byte[] Store(string set, int operation, int milliseconds) =>
        Expression("dynset", Text(1, set), Number(3, operation), Number(4, 1), Long(6, milliseconds));

    private byte[] Rule(string chain, params ReadOnlySpan<byte[]> expressions) => Message(NewRule, Netlink.Create | Netlink.Append, Text(2, chain), Netlink.Attribute(Nested | 4, expressions));

    private static byte[] Lookup(string set) => Expression("lookup", Text(1, set), Number(2, 1));

    private static byte[] Verdict(int verdict) => Expression("immediate", Number(1, 0), Netlink.Attribute(Nested | 2, Netlink.Attribute(Nested | 2, Number(1, verdict))));

    private static byte[] Expression(string name, params ReadOnlySpan<byte[]> attributes) => Netlink.Attribute(Nested | 1, Text(1, name), Netlink.Attribute(Nested | 2, attributes));

    private byte[] Set(string name, int number, int keyType, int keyBytes, int flags)
    {
        byte[] bigEndian = [0, sizeof(int), 2, 0, 0, 0];   // User data that tells nft the byte order for printing the keys.
        return Message(NewSet, Netlink.Create, Text(2, name), Number(3, flags), Number(4, keyType), Number(5, keyBytes), Number(10, number), Netlink.Attribute(13, bigEndian));
    }

    private byte[] Elements(int type, string set, ReadOnlySpan<byte[]> elements) => Message(type, type == NewElement ? Netlink.Create : 0, Text(2, set), Netlink.Attribute(Nested | 3, elements));

    private static byte[][] Keys(IEnumerable<IPAddress> addresses) => [.. addresses.Select(static address => Netlink.Attribute(Nested | 1, Key(address.GetAddressBytes())))];

    private static byte[] Key(byte[] value) => Netlink.Attribute(Nested | 1, Netlink.Attribute(1, value));

    private byte[] Protocol() => [(byte)(_layout.Protocol >> 8), (byte)_layout.Protocol];

    /// <summary>Builds a message for this table. Each message requests an acknowledgement, which the kernel sends when the transaction ends.</summary>
    private byte[] Message(int type, int flags, params ReadOnlySpan<byte[]> attributes) =>
        Netlink.Message(type, Netlink.Request | Netlink.Acknowledge | flags, [_layout.Number, 0, 0, 0], [Text(1, _name), .. attributes]);

    private static byte[] Text(int type, string text) => Netlink.Attribute(type, Encoding.ASCII.GetBytes(text + '\0'));

    private static byte[] Number(int type, int value)
    {
        var bytes = new byte[sizeof(int)];
        BinaryPrimitives.WriteInt32BigEndian(bytes, value);
        return Netlink.Attribute(type, bytes);
    }

    private static byte[] Long(int type, long value)
    {
        var bytes = new byte[sizeof(long)];
        BinaryPrimitives.WriteInt64BigEndian(bytes, value);
        return Netlink.Attribute(type, bytes);
    }
}

/// <summary>An nftables table as listed by the kernel.</summary>
/// <param name="Handle">The kernel's ID for the table. It is never reused during this boot, even for a table with the same name.</param>
internal sealed record ListedTable(byte Family, string Name, ulong Handle);

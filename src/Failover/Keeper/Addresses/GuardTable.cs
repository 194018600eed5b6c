using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using System.Text;

namespace Membership.Keeper.Addresses;

/// <summary>
/// Builds the netlink messages for an nftables table that blocks a set of addresses as soon as the lease expires. Several messages form one
/// transaction.
/// </summary>
/// <remarks>
/// The lease is represented by a set with one element that has a timeout. While the element exists, the table accepts all packets. After it
/// expires, the table drops packets to and from the guarded addresses. The element is the table's EtherType, so the same match also works
/// for neighbour messages, which do not carry the address in the usual header field. The table of a virtual MAC address filters
/// frames of all protocols at the interface, so its element is the constant 0.
/// </remarks>
internal sealed class GuardTable
{
    /// <summary>The index of the interface <c>lo</c> in every network namespace.</summary>
    public const int LoopbackInterfaceIndex = 1;

    // The constants here and the attribute numbers below come from linux/netfilter/nf_tables.h.
    private const int NftablesSubsystem = 10 << 8;
    private const int NewTable = NftablesSubsystem | 0;
    private const int GetTable = NftablesSubsystem | 1;
    private const int DeleteTable = NftablesSubsystem | 2;
    private const int NewChain = NftablesSubsystem | 3;
    private const int NewRule = NftablesSubsystem | 6;
    private const int NewSet = NftablesSubsystem | 9;
    private const int NewElement = NftablesSubsystem | 12;
    private const int GetElement = NftablesSubsystem | 13;
    private const int DeleteElement = NftablesSubsystem | 14;
    private const int GetGeneration = NftablesSubsystem | 16;
    private const int BatchBegin = 0x10;
    private const int BatchEnd = 0x11;

    private const int NestedAttributeFlag = 0x8000;
    private const string LeaseSetName = "lease";
    private const string AddressSetName = "addresses";
    private const string TicketSetName = "tickets";
    private const string RenewalChainName = "renew";
    private const int GuardPriority = -300;
    private const int OwnedTableFlag = 2;
    private const int InputHook = 1, PostroutingHook = 4, AfterSourceNatPriority = 300;
    private const int RenewalPriority = -500;   // A firewall might drop renewal frames because of their addresses.
    private const int MetaProtocol = 1;
    private const int MetaMark = 3;
    private const int MetaInterface = 4;
    private const int DropVerdict = 0;
    private const int AcceptVerdict = 1;
    private const int ProtocolType = 10;   // nft's key type ID, which only affects how the rules are displayed.
    private const int HasTimeouts = 0x10;
    private const int MarkType = 19, MacBytes = 6, DestinationMacOffset = 0, SourceMacOffset = 6;

    /// <summary>
    /// The parameters that differ between IPv4, ARP and IPv6. The offsets locate the destination and source addresses in the header.
    /// </summary>
    private sealed record ProtocolLayout(
        byte NetfilterFamily,
        ushort EtherType,
        int AddressType,
        int AddressBytes,
        int HookIn,
        int HookOut,
        int TargetOffset,
        int SourceOffset);

    private static readonly ProtocolLayout Ipv4 =
        new(2, 0x0800, AddressType: 7, AddressBytes: 4, HookIn: 0, HookOut: 3, TargetOffset: 16, SourceOffset: 12);
    private static readonly ProtocolLayout Arp =
        new(3, 0x0806, AddressType: 7, AddressBytes: 4, HookIn: 0, HookOut: 1, TargetOffset: 24, SourceOffset: 14);

    /// <summary>
    /// The IPv6 parameters. They also cover neighbour discovery, because an advertisement is sent from the advertised address.
    /// </summary>
    private static readonly ProtocolLayout Ipv6 =
        new(10, 0x86DD, AddressType: 8, AddressBytes: 16, HookIn: 0, HookOut: 3, TargetOffset: 24, SourceOffset: 8);

    /// <summary>The netdev family with its ingress and egress hooks. The other parameters describe its renewal frames.</summary>
    private static readonly ProtocolLayout Device = Ipv4 with { NetfilterFamily = 5, HookOut = 1 };

    private readonly ProtocolLayout _layout;
    private readonly string _name;

    private GuardTable(ProtocolLayout layout, string name) => (_layout, _name) = (layout, name);

    /// <summary>The virtual MAC address that this table guards, or null if it guards IP addresses.</summary>
    public GuardedMac? Mac { get; private init; }

    public static GuardTable ForMac(GuardedMac mac, string name) => new(Device, name + mac.TableSuffix) { Mac = mac };

    /// <summary>The EtherType of the packets that this table filters.</summary>
    public ushort EtherType => _layout.EtherType;

    /// <summary>Returns the tables needed to guard an address family: IPv4 and ARP, or IPv6.</summary>
    public static IReadOnlyList<GuardTable> ForFamily(AddressFamily family, string name) =>
        family is AddressFamily.InterNetwork ? [new GuardTable(Ipv4, name), new GuardTable(Arp, name)] : [new GuardTable(Ipv6, name)];

    /// <summary>Wraps messages in a batch that the kernel applies atomically.</summary>
    /// <remarks>
    /// Only the last message keeps its request for an acknowledgement. The kernel queues all answers at once, and a few hundred would
    /// overflow the socket. It reports errors in any case, and before that acknowledgement.
    /// </remarks>
    public static byte[][] BuildTransaction(IEnumerable<byte[]> messages)
    {
        List<byte[]> all = [.. messages];
        foreach (var message in all.SkipLast(1)) Netlink.ClearAcknowledgeFlag(message);
        return [BuildBatchMarker(BatchBegin), .. all, BuildBatchMarker(BatchEnd)];
    }

    /// <summary>Builds a request for the rule set's generation counter. <see cref="ReadGeneration"/> parses the response.</summary>
    public static byte[] BuildGenerationQuery() =>
        Netlink.BuildMessage(GetGeneration, Netlink.RequestFlag | Netlink.AcknowledgeFlag, [0, 0, 0, 0]);

    /// <inheritdoc cref="BuildGenerationQuery"/>
    public static uint ReadGeneration(ReadOnlyMemory<byte> body) =>
        BinaryPrimitives.ReadUInt32BigEndian(Netlink.ParseAttributes(body[4..]).First(static attribute => attribute.Type == 1).Value.Span);

    /// <summary>Builds a request that lists all tables. <see cref="ReadTable"/> parses each response.</summary>
    public static byte[] BuildTablesQuery() => Netlink.BuildMessage(GetTable, Netlink.RequestFlag | Netlink.DumpFlag, [0, 0, 0, 0]);

    /// <summary>Parses a listed table's family, name and unique handle.</summary>
    public static ListedTable ReadTable(ReadOnlyMemory<byte> body)
    {
        var attributes = Netlink.ParseAttributes(body[4..])
            .ToDictionary(static attribute => attribute.Type, static attribute => attribute.Value);
        return new ListedTable(
            body.Span[0], Encoding.ASCII.GetString(attributes[1].Span).TrimEnd('\0'),
            BinaryPrimitives.ReadUInt64BigEndian(attributes[4].Span));
    }

    /// <summary>
    /// Parses the milliseconds until a set element expires from a query response. Returns null if the element has no timeout.
    /// </summary>
    public static long? ReadRemainingMs(ReadOnlyMemory<byte> body) =>
        Netlink.ParseAttributes(body[4..]).Where(static attribute => attribute.Type == 3)
            .SelectMany(static elements => Netlink.ParseAttributes(elements.Value))
            .SelectMany(static element => Netlink.ParseAttributes(element.Value))
            .Where(static attribute => attribute.Type == 5)
            .Select(static expiration => (long?)BinaryPrimitives.ReadInt64BigEndian(expiration.Value.Span)).FirstOrDefault();

    /// <summary>Returns the guard table for a listed table, or null if keepers do not use its family.</summary>
    public static GuardTable? FromListed(ListedTable found) =>
        new[] { Ipv4, Arp, Ipv6, Device }.FirstOrDefault(layout => layout.NetfilterFamily == found.Family) is { } layout
            ? new GuardTable(layout, found.Name)
            : null;

    /// <summary>Returns whether a listed table has this table's family and name.</summary>
    public bool Matches(ListedTable found) => found.Family == _layout.NetfilterFamily && found.Name == _name;

    /// <summary>Returns whether this table handles the address's family.</summary>
    public bool HandlesFamilyOf(IPAddress address) => _layout != Device && address.GetAddressBytes().Length == _layout.AddressBytes;

    /// <summary>Builds messages that delete the table. They succeed even if it does not exist.</summary>
    public IEnumerable<byte[]> BuildDelete() => [BuildMessage(NewTable, Netlink.CreateFlag), BuildMessage(DeleteTable, 0)];

    /// <summary>Builds messages that recreate the table empty, with no guarded addresses and no lease element.</summary>
    public IEnumerable<byte[]> BuildCreate() =>
        [.. BuildDelete(), BuildMessage(NewTable, Netlink.CreateFlag), .. Mac is { } mac ? BuildMacFilter(mac) : BuildAddressFilter()];

    /// <summary>Builds a table that keeps the addresses' packets from local sockets, until the sender closes its netlink socket.</summary>
    public IEnumerable<byte[]> BuildInputBlock(IEnumerable<IPAddress> addresses) =>
    [
        BuildMessage(NewTable, Netlink.CreateFlag, BuildInt32Attribute(2, OwnedTableFlag)),
        BuildSet(AddressSetName, 2, _layout.AddressType, _layout.AddressBytes, 0),
        BuildAddAddresses(addresses),
        BuildBaseChain("in", InputHook, AfterSourceNatPriority),
        BuildRule(
            "in", BuildPayloadExpression(_layout.TargetOffset), BuildLookupExpression(AddressSetName), BuildVerdictExpression(DropVerdict)),
    ];

    private IEnumerable<byte[]> BuildMacFilter(GuardedMac mac)
    {
        yield return BuildSet(LeaseSetName, 1, MarkType, sizeof(uint), HasTimeouts);
        var equalsMac = BuildCompareExpression(0, mac.Address.GetAddressBytes());
        var chains = new[] { ("in", _layout.HookIn, DestinationMacOffset), ("out", _layout.HookOut, SourceMacOffset) };
        foreach (var (chain, hook, offset) in chains)
        {
            yield return BuildBaseChain(chain, hook, GuardPriority, mac.Interface);
            // meta mark & 0 @lease accept; ether daddr MAC drop
            yield return BuildRule(chain, BuildZeroKey(), BuildLookupExpression(LeaseSetName), BuildVerdictExpression(AcceptVerdict));
            yield return BuildRule(chain, BuildMacExpression(offset), equalsMac, BuildVerdictExpression(DropVerdict));
        }
    }

    private IEnumerable<byte[]> BuildAddressFilter() =>
    [
        BuildSet(LeaseSetName, 1, ProtocolType, sizeof(ushort), HasTimeouts),
        BuildSet(AddressSetName, 2, _layout.AddressType, _layout.AddressBytes, 0),
        .. BuildGuardChain("in", _layout.HookIn, _layout.TargetOffset), .. BuildGuardChain("out", _layout.HookOut, _layout.SourceOffset),
        // A forwarded packet gets the address as its source only through NAT.
        .. _layout == Arp ? [] : BuildGuardChain("forwarded", PostroutingHook, _layout.SourceOffset, AfterSourceNatPriority),
    ];

    /// <summary>
    /// Builds a message that adds the lease element with the given timeout. After <see cref="BuildDeleteLease"/> in the same transaction,
    /// it renews the lease.
    /// </summary>
    public byte[] BuildAddLease(long milliseconds) =>
        BuildElementsMessage(
            NewElement, LeaseSetName,
            [Netlink.BuildAttribute(NestedAttributeFlag | 1, BuildInt64Attribute(4, milliseconds), BuildKeyAttribute(EncodeLeaseKey()))]);

    /// <summary>Builds a message that deletes the lease element. If the element has already expired, the whole transaction fails.</summary>
    public byte[] BuildDeleteLease() =>
        BuildElementsMessage(
            DeleteElement, LeaseSetName, [Netlink.BuildAttribute(NestedAttributeFlag | 1, BuildKeyAttribute(EncodeLeaseKey()))]);

    /// <summary>
    /// Builds the chain that lets frames with the given packet mark renew the lease element. See <see cref="LoopbackGuardRenewal"/>.
    /// </summary>
    public IEnumerable<byte[]> BuildRenewalChain(int mark)
    {
        var (ticket, step) = (BuildPayloadExpression(_layout.SourceOffset), BuildPayloadExpression(_layout.TargetOffset));
        var leaseKey = Mac is null ? BuildMetaExpression(MetaProtocol) : BuildZeroKey();
        // In the netdev family, nft can list and reload a match on an IP header only after a match on the protocol.
        if (Mac is not null) step = [.. BuildMetaExpression(MetaProtocol), .. BuildCompareExpression(0, EncodeEtherType()), .. step];
        byte[] EqualsStep(int number) => BuildCompareExpression(0, GuardRenewalFrames.EncodeAddress(_layout.AddressBytes, number));
        return
        [
            BuildSet(TicketSetName, 3, _layout.AddressType, _layout.AddressBytes, HasTimeouts),
            BuildBaseChain(RenewalChainName, _layout.HookIn, RenewalPriority, Mac is null ? null : "lo"),
            // meta mark != MARK accept; iif != lo accept
            BuildRule(
                RenewalChainName, BuildMetaExpression(MetaMark), BuildCompareExpression(1, BitConverter.GetBytes(mark)),
                BuildVerdictExpression(AcceptVerdict)),
            BuildRule(
                RenewalChainName, BuildMetaExpression(MetaInterface),
                BuildCompareExpression(1, BitConverter.GetBytes(LoopbackInterfaceIndex)), BuildVerdictExpression(AcceptVerdict)),
            // ip daddr STEP add @tickets { ip saddr timeout 20ms } drop
            BuildRule(
                RenewalChainName, step, EqualsStep(GuardRenewalFrames.IssueTicketStep), ticket,
                BuildSetUpdateExpression(TicketSetName, 0, GuardRenewalFrames.TicketLifetimeMs), BuildVerdictExpression(DropVerdict)),
            // meta protocol != @lease drop (a packet must never revive an expired lease)
            BuildRule(
                RenewalChainName, leaseKey,
                BuildExpression("lookup", BuildStringAttribute(1, LeaseSetName), BuildInt32Attribute(2, 1), BuildInt32Attribute(5, 1)),
                BuildVerdictExpression(DropVerdict)),
            // ip daddr STEP ip saddr @tickets update @lease { meta protocol timeout TIMEOUT }
            .. GuardRenewalFrames.SelectableTimeoutsMs.Select((timeout, index) =>
                BuildRule(
                    RenewalChainName, step, EqualsStep(index + 1), ticket, BuildLookupExpression(TicketSetName),
                    leaseKey, BuildSetUpdateExpression(LeaseSetName, 1, timeout))),
            BuildRule(RenewalChainName, BuildVerdictExpression(DropVerdict)),
        ];
    }

    /// <summary>
    /// Builds a query for the lease element, which needs no transaction. <see cref="ReadRemainingMs"/> parses the response.
    /// </summary>
    public byte[] BuildLeaseQuery() =>
        BuildElementsMessage(
            GetElement, LeaseSetName, [Netlink.BuildAttribute(NestedAttributeFlag | 1, BuildKeyAttribute(EncodeLeaseKey()))]);

    /// <summary>Builds a query for a renewal ticket's set element, like <see cref="BuildLeaseQuery"/>.</summary>
    public byte[] BuildTicketQuery(int ticket) =>
        BuildElementsMessage(
            GetElement, TicketSetName,
            [
                Netlink.BuildAttribute(
                    NestedAttributeFlag | 1, BuildKeyAttribute(GuardRenewalFrames.EncodeAddress(_layout.AddressBytes, ticket))),
            ]);

    /// <summary>Builds a message that adds addresses to the guarded set.</summary>
    public byte[] BuildAddAddresses(IEnumerable<IPAddress> addresses) =>
        BuildElementsMessage(NewElement, AddressSetName, BuildAddressKeys(addresses));

    /// <summary>Builds a message that removes addresses from the guarded set. It fails if any of them is missing.</summary>
    public byte[] BuildRemoveAddresses(IEnumerable<IPAddress> addresses) =>
        BuildElementsMessage(DeleteElement, AddressSetName, BuildAddressKeys(addresses));

    private static byte[] BuildBatchMarker(int type) => Netlink.BuildMessage(type, Netlink.RequestFlag, [0, 0, 0, NftablesSubsystem >> 8]);

    private IEnumerable<byte[]> BuildGuardChain(string name, int hook, int addressOffset, int priority = GuardPriority) =>
    [
        BuildBaseChain(name, hook, priority),
        // meta protocol @lease accept
        BuildRule(name, BuildMetaExpression(MetaProtocol), BuildLookupExpression(LeaseSetName), BuildVerdictExpression(AcceptVerdict)),
        // ip daddr @addresses drop
        BuildRule(name, BuildPayloadExpression(addressOffset), BuildLookupExpression(AddressSetName), BuildVerdictExpression(DropVerdict)),
    ];

    private byte[] BuildBaseChain(string name, int hook, int priority, string? device = null) =>
        BuildMessage(NewChain, Netlink.CreateFlag, BuildStringAttribute(3, name),
            Netlink.BuildAttribute(
                NestedAttributeFlag | 4, BuildInt32Attribute(1, hook), BuildInt32Attribute(2, priority),
                device is null ? [] : BuildStringAttribute(3, device)),
            BuildStringAttribute(7, "filter"));

    private static byte[] BuildMetaExpression(int key) => BuildExpression("meta", BuildInt32Attribute(1, 1), BuildInt32Attribute(2, key));

    // The mark with all bits cleared. With a MAC address as the key, nft could not reload its own listing of the rule set.
    private static byte[] BuildZeroKey()
    {
        var zero = BuildInt32Attribute(1, 0);
        var mask = BuildExpression(
            "bitwise", BuildInt32Attribute(1, 1), BuildInt32Attribute(2, 1), BuildInt32Attribute(3, sizeof(uint)),
            Netlink.BuildAttribute(NestedAttributeFlag | 4, zero), Netlink.BuildAttribute(NestedAttributeFlag | 5, zero));
        return [.. BuildMetaExpression(MetaMark), .. mask];
    }

    private static byte[] BuildMacExpression(int offset) =>
        BuildExpression(
            "payload", BuildInt32Attribute(1, 1), BuildInt32Attribute(2, 0), BuildInt32Attribute(3, offset),
            BuildInt32Attribute(4, MacBytes));

    private byte[] BuildPayloadExpression(int addressOffset) =>
        BuildExpression(
            "payload", BuildInt32Attribute(1, 1), BuildInt32Attribute(2, 1), BuildInt32Attribute(3, addressOffset),
            BuildInt32Attribute(4, _layout.AddressBytes));

    /// <param name="relation">The comparison operator: 0 for equal, 1 for not equal.</param>
    private static byte[] BuildCompareExpression(int relation, byte[] value) =>
        BuildExpression(
            "cmp", BuildInt32Attribute(1, 1), BuildInt32Attribute(2, relation),
            Netlink.BuildAttribute(NestedAttributeFlag | 3, Netlink.BuildAttribute(1, value)));

    /// <param name="operation">0 adds the element. 1 also restarts its timeout if it already exists.</param>
    private static byte[] BuildSetUpdateExpression(string set, int operation, int milliseconds) =>
        BuildExpression(
            "dynset", BuildStringAttribute(1, set), BuildInt32Attribute(3, operation), BuildInt32Attribute(4, 1),
            BuildInt64Attribute(6, milliseconds));

    private byte[] BuildRule(string chain, params ReadOnlySpan<byte[]> expressions) =>
        BuildMessage(
            NewRule, Netlink.CreateFlag | Netlink.AppendFlag, BuildStringAttribute(2, chain),
            Netlink.BuildAttribute(NestedAttributeFlag | 4, expressions));

    private static byte[] BuildLookupExpression(string set) =>
        BuildExpression("lookup", BuildStringAttribute(1, set), BuildInt32Attribute(2, 1));

    private static byte[] BuildVerdictExpression(int verdict) =>
        BuildExpression(
            "immediate", BuildInt32Attribute(1, 0),
            Netlink.BuildAttribute(
                NestedAttributeFlag | 2, Netlink.BuildAttribute(NestedAttributeFlag | 2, BuildInt32Attribute(1, verdict))));

    private static byte[] BuildExpression(string name, params ReadOnlySpan<byte[]> attributes) =>
        Netlink.BuildAttribute(
            NestedAttributeFlag | 1, BuildStringAttribute(1, name), Netlink.BuildAttribute(NestedAttributeFlag | 2, attributes));

    private byte[] BuildSet(string name, int number, int keyType, int keyBytes, int flags)
    {
        byte[] bigEndian = [0, sizeof(int), 2, 0, 0, 0];   // User data that tells nft the byte order for printing the keys.
        return BuildMessage(
            NewSet, Netlink.CreateFlag, BuildStringAttribute(2, name), BuildInt32Attribute(3, flags), BuildInt32Attribute(4, keyType),
            BuildInt32Attribute(5, keyBytes), BuildInt32Attribute(10, number), Netlink.BuildAttribute(13, bigEndian));
    }

    private byte[] BuildElementsMessage(int type, string set, ReadOnlySpan<byte[]> elements) =>
        BuildMessage(
            type, type == NewElement ? Netlink.CreateFlag : 0, BuildStringAttribute(2, set),
            Netlink.BuildAttribute(NestedAttributeFlag | 3, elements));

    private static byte[][] BuildAddressKeys(IEnumerable<IPAddress> addresses) =>
    [
        .. addresses.Select(static address => Netlink.BuildAttribute(NestedAttributeFlag | 1, BuildKeyAttribute(address.GetAddressBytes())))
    ];

    private static byte[] BuildKeyAttribute(byte[] value) =>
        Netlink.BuildAttribute(NestedAttributeFlag | 1, Netlink.BuildAttribute(1, value));

    private byte[] EncodeLeaseKey() => Mac is null ? EncodeEtherType() : new byte[sizeof(uint)];

    private byte[] EncodeEtherType() => [(byte)(_layout.EtherType >> 8), (byte)_layout.EtherType];

    /// <summary>Builds a message for this table that requests an acknowledgement.</summary>
    private byte[] BuildMessage(int type, int flags, params ReadOnlySpan<byte[]> attributes) =>
        Netlink.BuildMessage(
            type, Netlink.RequestFlag | Netlink.AcknowledgeFlag | flags, [_layout.NetfilterFamily, 0, 0, 0],
            [BuildStringAttribute(1, _name), .. attributes]);

    private static byte[] BuildStringAttribute(int type, string text) => Netlink.BuildAttribute(type, Encoding.ASCII.GetBytes(text + '\0'));

    private static byte[] BuildInt32Attribute(int type, int value)
    {
        var bytes = new byte[sizeof(int)];
        BinaryPrimitives.WriteInt32BigEndian(bytes, value);
        return Netlink.BuildAttribute(type, bytes);
    }

    private static byte[] BuildInt64Attribute(int type, long value)
    {
        var bytes = new byte[sizeof(long)];
        BinaryPrimitives.WriteInt64BigEndian(bytes, value);
        return Netlink.BuildAttribute(type, bytes);
    }
}

/// <summary>An nftables table as listed by the kernel.</summary>
/// <param name="Handle">The kernel's ID for the table. It is never reused during this boot, even for a table with the same name.</param>
internal sealed record ListedTable(byte Family, string Name, ulong Handle);

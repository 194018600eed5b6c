using System.Buffers.Binary;
using System.Text;
using Membership.Keeper.Addresses;
using Membership.Linux;

namespace Membership.Keeper.Balancing;

/// <summary>Reads one nftables table. A missing table or map counts as empty. The numbers come from linux/netfilter/nf_tables.h.</summary>
/// <remarks>Every method throws a <see cref="ResourceException"/> if the kernel refuses the query.</remarks>
internal sealed class NftablesReader(Netlink kernel, bool isIpv6, string table)
{
    private const int GetChain = (10 << 8) | 4, GetRule = (10 << 8) | 7, GetSet = (10 << 8) | 10, GetElement = (10 << 8) | 13;
    private const int TableAttribute = 1, SetAttribute = 2, ChainAttribute = 3, ElementsAttribute = 3;
    private const int Key = 1, Data = 2, Expiration = 5, Value = 1;
    private const int GetObject = (10 << 8) | 19, ObjectName = 2, ObjectData = 4, Packets = 2;

    /// <summary>Returns the netfilter number of an address family.</summary>
    public static byte GetFamily(bool isIpv6) => isIpv6 ? (byte)10 : (byte)2;

    /// <summary>Returns the names of the sets and maps, without the anonymous ones.</summary>
    public IEnumerable<string> ListSets() =>
        ListNames(GetSet, SetAttribute).Where(static name => !name.StartsWith("__", StringComparison.Ordinal));

    public IEnumerable<string> ListChains() => ListNames(GetChain, ChainAttribute);

    public int CountRules() => ListNames(GetRule, TableAttribute).Count;

    /// <summary>Returns the packets of each named counter.</summary>
    public Dictionary<string, long> ReadCounters()
    {
        Dictionary<string, long> counters = [];
        _ = Dump(GetObject, [], message =>
        {
            if (Netlink.FindAttribute(message, ObjectData, Packets).Span is { Length: sizeof(long) } packets)
                counters[ReadName(message, ObjectName)] = BinaryPrimitives.ReadInt64BigEndian(packets);
        });
        return counters;
    }

    /// <summary>Returns the entries of a map of marks. A change in any table may make the list incomplete.</summary>
    /// <param name="now">The time to which the remaining timeouts are added.</param>
    public List<MapEntry> ReadEntries(string map, TimeSpan now)
    {
        List<MapEntry> entries = [];
        _ = Dump(GetElement, BuildName(SetAttribute, map), message =>
        {
            foreach (var (_, element) in Netlink.ParseAttributes(Netlink.FindAttribute(message, ElementsAttribute)))
            {
                if (Netlink.FindAttribute(element, Data, Value) is not { Length: sizeof(uint) } mark) continue;
                var left = Netlink.FindAttribute(element, Expiration).Span is { Length: sizeof(long) } expiration
                    ? TimeSpan.FromMilliseconds(BinaryPrimitives.ReadInt64BigEndian(expiration))
                    : TimeSpan.Zero;
                entries.Add(new(map, Netlink.FindAttribute(element, Key, Value).ToArray(), BitConverter.ToUInt32(mark.Span), now + left));
            }
        });
        return entries;
    }

    private static byte[] BuildName(int attribute, string name) => Netlink.BuildAttribute(attribute, Encoding.ASCII.GetBytes(name + '\0'));

    private static string ReadName(ReadOnlyMemory<byte> message, int attribute) =>
        Encoding.ASCII.GetString(Netlink.FindAttribute(message, attribute).Span).TrimEnd('\0');

    private List<string> ListNames(int type, int attribute)
    {
        List<string> names = [];
        while (!Dump(type, [], OnMessage)) names.Clear();
        return names;

        // The kernel lists the chains of all tables.
        void OnMessage(ReadOnlyMemory<byte> message)
        {
            if (ReadName(message, TableAttribute) == table) names.Add(ReadName(message, attribute));
        }
    }

    /// <summary>Returns false if a change of the rule set has interrupted the dump.</summary>
    private bool Dump(int type, byte[] filter, Action<ReadOnlyMemory<byte>> onMessage)
    {
        var query = Netlink.BuildMessage(
            type, Netlink.RequestFlag | Netlink.DumpFlag, [GetFamily(isIpv6), 0, 0, 0], BuildName(TableAttribute, table), filter);
        var errno = kernel.SendAndReceive((_, body) => onMessage(body[4..]), query);
        if (errno is not (0 or Libc.Enoent or Libc.Eintr))
            throw new ResourceException($"cannot read the nftables table {table}: {Libc.Describe(errno)}");
        return errno != Libc.Eintr;
    }
}

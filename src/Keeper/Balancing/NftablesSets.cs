using System.Text;
using Membership.Keeper.Addresses;
using Membership.Linux;

namespace Membership.Keeper.Balancing;

/// <summary>Reads the sets of one nftables table. The numbers come from linux/netfilter/nf_tables.h.</summary>
internal sealed class NftablesSets(Netlink kernel, bool isIpv6, string table)
{
    private const int GetSet = (10 << 8) | 10;
    private const int GetElement = (10 << 8) | 13;
    private const int TableAttribute = 1;
    private const int SetAttribute = 2;
    private const int ElementsAttribute = 3;

    /// <summary>Returns the netfilter number of an address family.</summary>
    public static byte GetFamily(bool isIpv6) => isIpv6 ? (byte)10 : (byte)2;

    /// <summary>Returns the names of the sets, without the anonymous ones.</summary>
    /// <exception cref="ResourceException">The kernel refused the query.</exception>
    public List<string> ListNames()
    {
        List<string> names = [];
        Dump(GetSet, [], SetAttribute, name => names.Add(Encoding.ASCII.GetString(name.Span).TrimEnd('\0')));
        return [.. names.Distinct().Where(static name => !name.StartsWith("__", StringComparison.Ordinal))];
    }

    /// <exception cref="ResourceException">The kernel refused the query.</exception>
    public uint CountElements(string set)
    {
        var count = 0u;
        Dump(GetElement, BuildName(SetAttribute, set), ElementsAttribute, list => count += (uint)Netlink.ParseAttributes(list).Count());
        return count;
    }

    private static byte[] BuildName(int attribute, string name) => Netlink.BuildAttribute(attribute, Encoding.ASCII.GetBytes(name + '\0'));

    /// <summary>A missing table or set counts as empty. A change in any other table marks the dump as interrupted.</summary>
    private void Dump(int type, byte[] filter, int attribute, Action<ReadOnlyMemory<byte>> onValue)
    {
        var query = Netlink.BuildMessage(
            type, Netlink.RequestFlag | Netlink.DumpFlag, [GetFamily(isIpv6), 0, 0, 0], BuildName(TableAttribute, table), filter);
        if (kernel.SendAndReceive(OnResponse, query) is not (0 or Libc.Eintr or Libc.Enoent) and var errno)
            throw new ResourceException($"cannot read the nftables table {table}: {Libc.Describe(errno)}");

        void OnResponse(int _, ReadOnlyMemory<byte> body)
        {
            foreach (var found in Netlink.ParseAttributes(body[4..]).Where(each => each.Type == attribute)) onValue(found.Value);
        }
    }
}

using System.Buffers.Binary;

namespace Membership.Keeper.Addresses;

/// <summary>
/// Finds firewalld's strict reverse path filter for IPv6. Replies leave through the parent interface, so it drops the packets that arrive
/// on the device of a virtual MAC address.
/// </summary>
/// <remarks>The numbers come from linux/netfilter/nf_tables.h.</remarks>
internal static class FirewalldReversePath
{
    private const int GetRule = (10 << 8) | 7;
    private const int TableAttribute = 1, ChainAttribute = 2, ExpressionsAttribute = 4;
    private const int ExpressionName = 1, ExpressionData = 2, FibFlags = 3, InputInterfaceFlag = 8;
    private const byte InetFamily = 1;
    private const string Forwarding = "/proc/sys/net/ipv6/conf/all/forwarding";

    /// <summary>Returns false also if the rules cannot be read. The mode strict-forward affects only a router.</summary>
    public static bool IsStrict() => HasStrictLookup("filter_PREROUTING\0"u8) || (HasStrictLookup("filter_FORWARD\0"u8) && IsRouter());

    private static bool IsRouter() => File.Exists(Forwarding) && File.ReadAllText(Forwarding).Trim() != "0";

    private static bool HasStrictLookup(ReadOnlySpan<byte> chain)
    {
        var isStrict = false;
        using var kernel = new Netlink(Netlink.NetfilterProtocol);
        _ = kernel.SendAndReceive(
            (_, rule) => isStrict |= Netlink.ParseAttributes(Netlink.FindAttribute(rule[4..], ExpressionsAttribute)).Any(IsStrictLookup),
            Netlink.BuildMessage(
                GetRule, Netlink.RequestFlag | Netlink.DumpFlag, [InetFamily, 0, 0, 0],
                Netlink.BuildAttribute(TableAttribute, "firewalld\0"u8.ToArray()),
                Netlink.BuildAttribute(ChainAttribute, chain.ToArray())));
        return isStrict;
    }

    private static bool IsStrictLookup((int Type, ReadOnlyMemory<byte> Value) expression) =>
        Netlink.FindAttribute(expression.Value, ExpressionName).Span.SequenceEqual("fib\0"u8)
        && Netlink.FindAttribute(expression.Value, ExpressionData, FibFlags).Span is { Length: sizeof(uint) } flags
        && (BinaryPrimitives.ReadUInt32BigEndian(flags) & InputInterfaceFlag) != 0;
}

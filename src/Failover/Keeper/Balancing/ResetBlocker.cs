using System.Net;
using Membership.Keeper.Addresses;
using Membership.Linux;

namespace Membership.Keeper.Balancing;

/// <summary>
/// Routing rules that discard what the director's own TCP sends from the balanced ports. While a firewall reload has removed the table,
/// it would answer every packet with a reset. Calls must not overlap.
/// </summary>
/// <remarks>The numbers come from linux/fib_rules.h.</remarks>
internal sealed class ResetBlocker(string name, Action<string> log) : IDisposable
{
    private const int NewRule = 32, DeleteRule = 33, GetRule = 34, RuleHeaderBytes = 12;
    private const int SourceAttribute = 2, InputAttribute = 3, PriorityAttribute = 6, TableAttribute = 15;
    private const int ProtocolAttribute = 22, SourcePortsAttribute = 23, DestinationPortsAttribute = 24;
    private const byte Ipv4 = 2, Ipv6 = 10, Blackhole = 6, Tcp = 6;
    private const int PortMax = ushort.MaxValue - 1;

    /// <summary>Directly after the table of local addresses.</summary>
    private readonly byte[] _priority = Netlink.BuildAttribute(PriorityAttribute, BitConverter.GetBytes(1));

    /// <summary>A blackhole rule ignores its table, so that field tells the next keeper whose rule it is.</summary>
    private readonly byte[] _owner =
        Netlink.BuildAttribute(TableAttribute, BitConverter.GetBytes(unchecked((uint)SlotTable.Hash(name)) | 0x4000_0000));

    private Netlink? _kernel;
    private BalancerSettings? _blocked;
    private int _lastErrno;
    private bool _isSuspended;

    private Netlink Kernel => _kernel ??= new Netlink(Netlink.RouteProtocol);

    /// <summary>Adds the rules that are missing. A failure is only logged, because the balancer works without them.</summary>
    public void Block(BalancerSettings settings)
    {
        var wasSuspended = _isSuspended;
        _isSuspended = !settings.IsIpv6 && DoesReversePathSeePorts();
        if (_isSuspended)
        {
            if (!wasSuspended) log("another routing rule matches on a protocol or port, so a firewall reload may reset busy connections");
            Remove();
            return;
        }

        if (_blocked?.Address != settings.Address || !_blocked.ListPorts().SequenceEqual(settings.ListPorts())) Remove();
        _blocked = settings;
        var address = IPAddress.Parse(settings.Address).GetAddressBytes();
        var errno = settings.ListPorts().Where(static ports => ports.First <= PortMax).Select(ports => Send(
            NewRule, settings.IsIpv6 ? Ipv6 : Ipv4, address.Length * 8, Netlink.BuildAttribute(SourceAttribute, address),
            Netlink.BuildAttribute(InputAttribute, "lo\0"u8.ToArray()), Netlink.BuildAttribute(ProtocolAttribute, [Tcp]),
            Netlink.BuildAttribute(
                SourcePortsAttribute, BitConverter.GetBytes((ushort)ports.First),
                    BitConverter.GetBytes((ushort)Math.Min(ports.Last, PortMax)))))
            .FirstOrDefault(static each => each is not (0 or Libc.Eexist));
        if (errno != 0 && errno != _lastErrno)
            log($"cannot add a routing rule ({Libc.Describe(errno)}), so a firewall reload may reset busy connections");
        _lastErrno = errno;
    }

    /// <summary>Removes this balancer's rules, also those of a previous keeper.</summary>
    public void Remove()
    {
        _blocked = null;
        foreach (var family in (byte[])[Ipv4, Ipv6])
        {
            // Each request deletes one rule. It also fails if the kernel has no such rules, or if the keeper could not have added any.
            while (Send(DeleteRule, family, sourceBits: 0) == 0) { }
        }
    }

    public void Dispose() => _kernel?.Dispose();

    /// <summary>
    /// Once any rule without <c>iif lo</c> matches on a protocol or port, rp_filter includes the ports in its lookup. That lookup would
    /// then end in the blackhole for every packet of a client.
    /// </summary>
    private bool DoesReversePathSeePorts()
    {
        var (header, isFound) = (new byte[RuleHeaderBytes], false);
        header[0] = Ipv4;
        var errno = Kernel.SendAndReceive(
            (_, body) => isFound |= MatchesPortsOfArrivingPackets(body[RuleHeaderBytes..]),
            Netlink.BuildMessage(GetRule, Netlink.RequestFlag | Netlink.DumpFlag, header));
        return isFound || (errno != 0 && _isSuspended);
    }

    private static bool MatchesPortsOfArrivingPackets(ReadOnlyMemory<byte> rule) =>
        !Netlink.FindAttribute(rule, InputAttribute).Span.SequenceEqual("lo\0"u8)
        && Netlink.ParseAttributes(rule).Any(
            static each => each.Type is ProtocolAttribute or SourcePortsAttribute or DestinationPortsAttribute);

    private int Send(int type, byte family, int sourceBits, params ReadOnlySpan<byte[]> attributes) => Kernel.SendAndReceive(
        Netlink.BuildMessage(
            type, Netlink.RequestFlag | Netlink.AcknowledgeFlag | (type == NewRule ? Netlink.CreateFlag | Netlink.ExclusiveFlag : 0),
            [family, 0, (byte)sourceBits, 0, 0, 0, 0, Blackhole, 0, 0, 0, 0], [_priority, _owner, .. attributes]));
}

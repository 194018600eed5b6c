using System.Buffers.Binary;
using System.Net;
using Membership.Keeper.Addresses;
using Membership.Linux;
using static Membership.Keeper.Addresses.Netlink;

namespace Membership.Keeper.Balancing;

/// <summary>The conntrack entries of one balancer. The numbers come from linux/netfilter/nfnetlink_conntrack.h.</summary>
internal sealed class NatConnections(Netlink kernel, BalancerSettings settings)
{
    private const int GetEntry = (1 << 8) | 1;
    private const int DeleteEntry = (1 << 8) | 2;
    private const int NestedFlag = 0x8000;
    private const int OriginalTuple = 1, ReplyTuple = 2, ProtocolInfo = 4, Zone = 18;
    private const int Addresses = 1, Transport = 2;
    private const int ProtocolNumber = 1, SourcePort = 2, DestinationPort = 3;
    private const int TcpInfo = 1, TcpState = 1, Established = 3;

    private readonly byte[] _header = [NftablesReader.GetFamily(settings.IsIpv6), 0, 0, 0];
    private readonly byte[] _virtualIp = IPAddress.Parse(settings.Address).GetAddressBytes();
    private readonly List<PortRange> _ports = [.. settings.ListPorts()];
    private readonly int _sourceAddress = settings.IsIpv6 ? 3 : 1;   // The destination has the next number.

    /// <summary>Counts the open connections of each server, and deletes the entries that lead anywhere else.</summary>
    /// <param name="isCurrent">Returns false once the plan has been replaced. Nothing more is deleted then.</param>
    /// <exception cref="ResourceException">The kernel refused a request.</exception>
    public Dictionary<string, uint> CountAndPrune(IReadOnlyList<PlannedServer> plan, Func<bool> isCurrent)
    {
        var names = plan.ToDictionary(
            server => (IPAddress.Parse(server.IsDirector ? settings.Address : server.Settings.Address), server.Settings.Port),
            static server => server.Settings.Name);
        var counts = names.Values.ToDictionary(static name => name, static _ => 0u);
        List<byte[]> deletions = [];
        Require(kernel.SendAndReceive(OnEntry, BuildMessage(GetEntry, RequestFlag | DumpFlag, _header)));
        foreach (var deletion in deletions.TakeWhile(_ => isCurrent())) Require(kernel.SendAndReceive(deletion));
        return counts;

        void OnEntry(int type, ReadOnlyMemory<byte> body)
        {
            var entry = body[4..];
            if (FindServer(entry) is not { } server) return;
            if (!names.TryGetValue(server, out var name)) deletions.Add(BuildDeletion(entry));
            else if (FindAttribute(entry, ProtocolInfo, TcpInfo, TcpState).Span is [] or [<= Established]) counts[name]++;
        }
    }

    /// <summary>Returns where an entry leads, with the port if that is translated. Returns null for an entry of another service.</summary>
    private (IPAddress Address, int? Port)? FindServer(ReadOnlyMemory<byte> entry)
    {
        if (!FindAttribute(entry, OriginalTuple, Addresses, _sourceAddress + 1).Span.SequenceEqual(_virtualIp)
            || FindAttribute(entry, OriginalTuple, Transport, ProtocolNumber).Span[0] != (settings.IsTcp ? 6 : 17))
            return null;
        int port = BinaryPrimitives.ReadUInt16BigEndian(FindAttribute(entry, OriginalTuple, Transport, DestinationPort).Span);
        if (!_ports.Exists(each => each.First <= port && port <= each.Last)) return null;
        int serverPort = BinaryPrimitives.ReadUInt16BigEndian(FindAttribute(entry, ReplyTuple, Transport, SourcePort).Span);
        return (new IPAddress(FindAttribute(entry, ReplyTuple, Addresses, _sourceAddress).Span), serverPort == port ? null : serverPort);
    }

    private byte[] BuildDeletion(ReadOnlyMemory<byte> entry) => BuildMessage(
        DeleteEntry, RequestFlag | AcknowledgeFlag, _header,
        BuildAttribute(NestedFlag | OriginalTuple, FindAttribute(entry, OriginalTuple).ToArray()),
        FindAttribute(entry, Zone) is { IsEmpty: false } zone ? BuildAttribute(Zone, zone.ToArray()) : []);

    private static void Require(int errno)
    {
        if (errno is not (0 or Libc.Eintr or Libc.Enoent))
            throw new ResourceException($"cannot access the kernel's conntrack table (nf_conntrack_netlink): {Libc.Describe(errno)}");
    }
}

using System.Net;
using System.Net.Sockets;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Addresses;

/// <summary>
/// Resets the TCP connections that end on virtual IPs, and admits no new ones until it is disposed. Once an address is gone, a client
/// that waits for an answer would hear nothing. Forwarded and balanced connections have no socket here, so they stay.
/// </summary>
/// <remarks>The numbers come from linux/sock_diag.h and linux/inet_diag.h.</remarks>
internal sealed class ConnectionReset(IReadOnlyList<AddressAssignment> assignments, Action<string> log) : IDisposable
{
    private const int ListSockets = 20, DestroySocket = 21, FilterAttribute = 1;
    private const int SocketIdOffset = 4, SocketIdBytes = 48, SourceOffset = 4, Ipv6Bytes = 16, InterfaceOffset = 36;
    private const int Established = 1 << 1, FinWait1 = 1 << 4, CloseWait = 1 << 8;
    private const int AnyPort = -1, NoSuchSocket = 2;
    private const byte Ipv4 = 2, Ipv6 = 10, Tcp = 6, Jump = 1, MatchesSource = 7, OperationBytes = 4;

    private NftablesConnection? _block;

    private string Summary => assignments is [var only] ? $"{only.Address}" : $"{assignments.Count} virtual IPs";

    /// <summary>A failure is only logged, because the addresses have to go in any case.</summary>
    public void Run()
    {
        if (assignments.Count == 0) return;
        try
        {
            using var kernel = new Netlink(Netlink.SocketDiagnosticsProtocol);
            if (List(kernel).Count == 0) return;

            // The clients reconnect at once, and must not get through to this node again.
            var name = $"membership_closing_{Guid.NewGuid():N}";
            var tables = assignments.Select(static each => each.Address).Distinct().GroupBy(static address => address.AddressFamily)
                .SelectMany(family => GuardTable.ForFamily(family.Key, name)[0].BuildInputBlock(family));
            _block = new NftablesConnection();
            if (_block.Commit(GuardTable.BuildTransaction(tables)) is not 0 and var errno)
                log($"cannot hold off new connections during the removal of {Summary}: {Libc.Describe(errno)}");
            var results = List(kernel)
                .ConvertAll(each => kernel.SendAndReceive(BuildRequest(DestroySocket, Netlink.AcknowledgeFlag, each.Family, each.Id)));
            results.ForEach(Check);
        }
        catch (ResourceException e)
        {
            log($"cannot reset the connections to {Summary}, so their clients wait for their own timeouts: {e.Message}");
        }
    }

    /// <summary>The kernel takes some milliseconds to remove the table, for which the next owner need not wait.</summary>
    public void Dispose()
    {
        if (_block is not null) Task.Run(_block.Dispose).LogOnFailure($"unblocking {Summary}");
    }

    private List<(byte Family, byte[] Id)> List(Netlink kernel)
    {
        var filter = Netlink.BuildAttribute(FilterAttribute, BuildFilter());
        List<(byte Family, byte[] Id)> sockets = [];

        // An IPv6 socket can serve IPv4 clients.
        foreach (var family in assignments.Select(static each => GetFamily(each.Address)).Append(Ipv6).Distinct())
            Check(kernel.SendAndReceive(
                (_, body) => sockets.Add((family, body.Slice(SocketIdOffset, SocketIdBytes).ToArray())),
                BuildRequest(ListSockets, Netlink.DumpFlag, family, new byte[SocketIdBytes], filter)));
        return sockets.FindAll(each => each.Family == Ipv4 || !IsOnOtherLink(each.Id));
    }

    /// <summary>Builds a program that accepts a socket with any of the addresses, from its last condition to its first.</summary>
    /// <remarks>A jump to the end of the program accepts a socket, and a jump beyond it rejects one.</remarks>
    private byte[] BuildFilter()
    {
        var (steps, restLength) = (new Stack<byte[]>(), 0);
        foreach (var address in assignments.Select(static each => each.Address))
        {
            var bytes = address.GetAddressBytes();
            byte[] condition = [GetFamily(address), (byte)(bytes.Length * 8), 0, 0, .. BitConverter.GetBytes(AnyPort), .. bytes];
            var accept = restLength == 0 ? [] : BuildOperation(Jump, OperationBytes, restLength + OperationBytes);
            var length = OperationBytes + condition.Length;
            steps.Push([.. BuildOperation(MatchesSource, length, length + OperationBytes), .. condition, .. accept]);
            restLength += steps.Peek().Length;
        }

        return [.. steps.SelectMany(static step => step)];
    }

    private static byte[] BuildOperation(byte code, int skippedIfTrue, int skippedElse) =>
        [code, (byte)skippedIfTrue, .. BitConverter.GetBytes((ushort)skippedElse)];

    private bool IsOnOtherLink(byte[] id) => new IPAddress(id.AsSpan(SourceOffset, Ipv6Bytes)) is { IsIPv6LinkLocal: true } source
        && !assignments.Any(each => each.Address.Equals(source) && each.Interface.Index == BitConverter.ToInt32(id, InterfaceOffset));

    private static byte GetFamily(IPAddress address) => address.AddressFamily is AddressFamily.InterNetwork ? Ipv4 : Ipv6;

    private static byte[] BuildRequest(int type, int flags, byte family, byte[] id, params ReadOnlySpan<byte[]> attributes) =>
        Netlink.BuildMessage(
            type, Netlink.RequestFlag | flags, [family, Tcp, 0, 0, .. BitConverter.GetBytes(Established | FinWait1 | CloseWait), .. id],
            attributes);

    private static void Check(int errno)
    {
        if (errno is not (0 or NoSuchSocket)) throw new ResourceException(Libc.Describe(errno));
    }
}

using System.Net;
using System.Net.Sockets;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Addresses;

/// <summary>
/// Resets the TCP connections that end on a virtual IP, and admits no new ones until it is disposed. Once the address is gone, a client
/// that waits for an answer would hear nothing. Forwarded and balanced connections have no socket here, so they stay.
/// </summary>
/// <remarks>The numbers come from linux/sock_diag.h and linux/inet_diag.h.</remarks>
internal sealed class ConnectionReset(IPAddress address, Action<string> log) : IDisposable
{
    private const int ListSockets = 20, DestroySocket = 21, FilterAttribute = 1;
    private const int SocketIdOffset = 4, SocketIdBytes = 48, InterfaceOffset = 36;
    private const int Established = 1 << 1, FinWait1 = 1 << 4, CloseWait = 1 << 8;
    private const int AnyPort = -1, NoSuchSocket = 2;
    private const byte Ipv4 = 2, Ipv6 = 10, Tcp = 6, MatchesSource = 7;

    private NftablesConnection? _block;

    private byte Family => address.AddressFamily is AddressFamily.InterNetwork ? Ipv4 : Ipv6;

    /// <summary>A failure is only logged, because the address has to go in any case.</summary>
    public void Run(HostInterface nic)
    {
        try
        {
            using var kernel = new Netlink(Netlink.SocketDiagnosticsProtocol);
            if (List(kernel, nic).Count == 0) return;

            // The clients reconnect at once, and must not get through to this node again.
            var table = GuardTable.ForFamily(address.AddressFamily, $"membership_closing_{Guid.NewGuid():N}")[0];
            _block = new NftablesConnection();
            if (_block.Commit(GuardTable.BuildTransaction(table.BuildInputBlock(address))) is not 0 and var errno)
                log($"cannot hold off new connections while {address} is removed: {Libc.Describe(errno)}");
            var results = List(kernel, nic)
                .ConvertAll(each => kernel.SendAndReceive(BuildRequest(DestroySocket, Netlink.AcknowledgeFlag, each.Family, each.Id)));
            results.ForEach(Check);
        }
        catch (ResourceException e)
        {
            log($"cannot reset the connections to {address}, so their clients wait for their own timeouts: {e.Message}");
        }
    }

    /// <summary>The kernel takes some milliseconds to remove the table, for which the next owner need not wait.</summary>
    public void Dispose()
    {
        if (_block is not null) Task.Run(_block.Dispose).LogOnFailure($"unblocking {address}");
    }

    private List<(byte Family, byte[] Id)> List(Netlink kernel, HostInterface nic)
    {
        var bytes = address.GetAddressBytes();
        byte[] condition = [Family, (byte)(bytes.Length * 8), 0, 0, .. BitConverter.GetBytes(AnyPort), .. bytes];

        // A jump to the end of the program accepts a socket, and a jump beyond it rejects one.
        var end = sizeof(int) + condition.Length;
        var filter = Netlink.BuildAttribute(
            FilterAttribute, [MatchesSource, (byte)end], BitConverter.GetBytes((ushort)(end + sizeof(int))), condition);
        List<(byte Family, byte[] Id)> sockets = [];

        // An IPv6 socket can serve IPv4 clients.
        foreach (var family in new[] { Family, Ipv6 }.Distinct())
            Check(kernel.SendAndReceive(
                (_, body) => sockets.Add((family, body.Slice(SocketIdOffset, SocketIdBytes).ToArray())),
                BuildRequest(ListSockets, Netlink.DumpFlag, family, new byte[SocketIdBytes], filter)));
        return sockets.FindAll(each => !address.IsIPv6LinkLocal || BitConverter.ToInt32(each.Id, InterfaceOffset) == nic.Index);
    }

    private static byte[] BuildRequest(int type, int flags, byte family, byte[] id, params ReadOnlySpan<byte[]> attributes) =>
        Netlink.BuildMessage(
            type, Netlink.RequestFlag | flags, [family, Tcp, 0, 0, .. BitConverter.GetBytes(Established | FinWait1 | CloseWait), .. id],
            attributes);

    private static void Check(int errno)
    {
        if (errno is not (0 or NoSuchSocket)) throw new ResourceException(Libc.Describe(errno));
    }
}

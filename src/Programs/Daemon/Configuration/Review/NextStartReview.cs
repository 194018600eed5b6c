using System.Net;
using System.Net.Sockets;
using Membership.Configuration;
using Membership.Settings;

namespace Membership.Daemon.Configuration.Review;

/// <summary>Tries now what this node will need of a new configuration only at its next start.</summary>
internal static class NextStartReview
{
    /// <summary>Returns why the daemon could not start as the same node with this file, or null.</summary>
    /// <param name="file">The proposed configuration.</param>
    /// <param name="self">This node, with the addresses that it has bound.</param>
    /// <param name="installed">The present file. What that lacks as well must not block an unrelated change.</param>
    public static string? FindRefusal(ClusterConfiguration file, NodeConfiguration self, ClusterConfiguration installed)
    {
        var added = (file.FindNode(self.Id)?.Links ?? []).Except(self.Links).Except(installed.FindNode(self.Id)?.Links ?? []);
        var listening = ListListeners(installed, self).Select(static each => each.At).ToList();

        // The daemon itself may be using the port, on the same or on another address.
        var ownPorts = listening.Select(static each => each.Port).Concat(self.Links.Select(static link => link.Port)).ToHashSet();
        return added.Select(CheckLink)
            .Concat(ListListeners(file, self).Where(each => !listening.Contains(each.At)).Select(
                each => TryBind(each.Setting, ownPorts.Contains(each.At.Port) ? new(each.At.Address, 0) : each.At, SocketType.Stream)))
            .Append(FindSharedPort(file, self))
            .Append(CheckHostName(file, self, installed))
            .FirstOrDefault(static refusal => refusal is not null);
    }

    /// <summary>The state directory settles the identity, but a reinstalled host and <c>mbr doctor</c> go by the host name.</summary>
    private static string? CheckHostName(ClusterConfiguration file, NodeConfiguration self, ClusterConfiguration installed) =>
        file.FindNode(Dns.GetHostName().Split('.')[0]) is { } namesake && namesake.Id != self.Id
            && installed.FindNode(namesake.Name) is null
            ? $"its host name is {namesake.Name}, so it could be taken for the node of that name. Choose another name for that node."
            : null;

    private static IEnumerable<(string Setting, IPEndPoint At)> ListListeners(ClusterConfiguration file, NodeConfiguration self)
    {
        if (file.Api.PageEndpoint is { } page) yield return ("api.page", page);
        if (file.Api.Tcp is not { } tcp) yield break;
        var links = self.Links.Select(static link => link.Address).OfType<IPAddress>();
        yield return ("api.tcp", TcpListenAddress.Resolve(tcp, links, TcpListenAddress.GetHostAddresses()).At);
    }

    private static string? FindSharedPort(ClusterConfiguration file, NodeConfiguration self) =>
        ListListeners(file, self).ToList() is [var one, var other] && one.At.Port == other.At.Port
        && (one.At.Equals(other.At) || one.At.Address.Equals(IPAddress.Any) || other.At.Address.Equals(IPAddress.Any))
            ? $"{one.Setting} and {other.Setting} both use port {one.At.Port}, so the daemon could not start again."
            : null;

    /// <summary>A host name is left to the daemon's start, which waits for the name service.</summary>
    private static string? CheckLink(LinkAddress link) =>
        link.Address is { } address ? TryBind("its link", new IPEndPoint(address, link.Port), SocketType.Dgram) : null;

    private static string? TryBind(string setting, IPEndPoint at, SocketType type)
    {
        try
        {
            using var socket = new Socket(at.AddressFamily, type, ProtocolType.Unspecified);
            socket.Bind(at);
            return null;
        }
        catch (SocketException error)
        {
            return error.SocketErrorCode == SocketError.AddressNotAvailable
                ? $"this host does not have the address {at.Address}, which {setting} would need at the next start. "
                    + "Correct the address, or add it to the host first."
                : $"{setting} could not use {at} at the next start: {error.Message}.";
        }
    }
}

using System.Net;

namespace Membership.Daemon.Configuration;

/// <summary>Detects which configured node this host is when no node name is specified.</summary>
internal static class OwnNode
{
    /// <summary>Returns the node that matches this host, or null if there is no unique match.</summary>
    public static NodeConfiguration? OfThisMachine(IReadOnlyList<NodeConfiguration> nodes) => Find(nodes, Dns.GetHostName(), TcpPlace.OfThisMachine());

    /// <summary>Finds the node for a host. Tries the full host name, then the short host name (up to the first dot), then the short forms of both names, then the host's addresses. Returns null if there is no unique match.</summary>
    public static NodeConfiguration? Find(IReadOnlyList<NodeConfiguration> nodes, string host, IReadOnlyCollection<IPAddress> addresses) =>
        Only(nodes, node => Same(node.Name, host)) ?? Only(nodes, node => Same(node.Name, Short(host))) ?? Only(nodes, node => Same(Short(node.Name), Short(host)))
        ?? Only(nodes, node => node.Links.Any(link => addresses.Contains(link.Address) || IPAddress.IsLoopback(link.Address)));

    private static NodeConfiguration? Only(IReadOnlyList<NodeConfiguration> nodes, Func<NodeConfiguration, bool> isIt)
    {
        var found = nodes.Where(isIt).Take(2).ToList();
        return found is [var only] ? only : null;
    }

    private static bool Same(string one, string other) => string.Equals(one, other, StringComparison.OrdinalIgnoreCase);

    private static string Short(string host) => host.Split('.')[0];
}

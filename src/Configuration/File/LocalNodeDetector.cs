using System.Net;

namespace Membership.Configuration;

/// <summary>Detects which configured node this host is when no node name is specified.</summary>
public static class LocalNodeDetector
{
    /// <summary>Returns the node that matches this host, or null if there is no unique match.</summary>
    public static NodeConfiguration? Detect(IReadOnlyList<NodeConfiguration> nodes) =>
        Find(nodes, Dns.GetHostName(), TcpListenAddress.GetHostAddresses());

    /// <summary>
    /// Finds the node for a host. Tries the full host name, then the short host name (up to the first dot), then the short forms of both
    /// names, then the host names in links, then the host's addresses. Performs no lookup. Returns null if there is no unique match.
    /// </summary>
    public static NodeConfiguration? Find(IReadOnlyList<NodeConfiguration> nodes, string host, IReadOnlyCollection<IPAddress> addresses) =>
        FindUnique(nodes, node => NamesEqual(node.Name, host)) ?? FindUnique(nodes, node => NamesEqual(node.Name, ShortName(host)))
        ?? FindUnique(nodes, node => NamesEqual(ShortName(node.Name), ShortName(host)))
        ?? FindUnique(nodes, node => node.Links.Any(link => link.Address is null && NamesEqual(ShortName(link.Host), ShortName(host))))
        ?? FindUnique(
            nodes, node => node.Links.Any(link => link.Address is { } ip && (addresses.Contains(ip) || IPAddress.IsLoopback(ip))));

    private static NodeConfiguration? FindUnique(IReadOnlyList<NodeConfiguration> nodes, Func<NodeConfiguration, bool> matches)
    {
        var found = nodes.Where(matches).Take(2).ToList();
        return found is [var only] ? only : null;
    }

    private static bool NamesEqual(string one, string other) => string.Equals(one, other, StringComparison.OrdinalIgnoreCase);

    private static string ShortName(string host) => host.Split('.')[0];
}

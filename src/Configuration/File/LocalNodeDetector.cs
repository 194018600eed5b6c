using System.Net;
using Membership.Settings;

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
        FindName([.. nodes.Select(static node => (node.Name, node.Links))], host, addresses) is { } name
            ? nodes.First(node => node.Name == name)
            : null;

    /// <inheritdoc cref="Find"/>
    public static string? FindName(
        IReadOnlyList<(string Name, IReadOnlyList<LinkAddress> Links)> nodes, string host, IReadOnlyCollection<IPAddress> addresses)
    {
        return FindUnique(node => NamesEqual(node.Name, host)) ?? FindUnique(node => NamesEqual(node.Name, ShortName(host)))
            ?? FindUnique(node => NamesEqual(ShortName(node.Name), ShortName(host)))
            ?? FindUnique(node => node.Links.Any(link => link.Address is null && NamesEqual(ShortName(link.Host), ShortName(host))))
            ?? FindUnique(node => node.Links.Any(link => link.Address is { } ip && (addresses.Contains(ip) || IPAddress.IsLoopback(ip))));

        string? FindUnique(Func<(string Name, IReadOnlyList<LinkAddress> Links), bool> matches) =>
            nodes.Where(matches).Take(2).ToList() is [var only] ? only.Name : null;
    }

    private static bool NamesEqual(string one, string other) => string.Equals(one, other, StringComparison.OrdinalIgnoreCase);

    private static string ShortName(string host) => host.Split('.')[0];
}

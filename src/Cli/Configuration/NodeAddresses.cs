using System.Net;
using Membership.Daemon.Text;

namespace Membership.Cli.Configuration;

/// <summary>Parses the addresses of a new node from the command line. An omitted port is taken from the existing nodes. Does no I/O.</summary>
internal static class NodeAddresses
{
    /// <summary>Returns one endpoint for each link of the cluster.</summary>
    /// <param name="name">The name of the new node, used in error messages.</param>
    /// <param name="written">For example <c>10.0.0.4</c>, <c>10.0.0.4:5405</c>, <c>fd00::4</c> or <c>[fd00::4]:5405</c>.</param>
    /// <param name="others">The nodes already in the configuration.</param>
    public static IReadOnlyList<IPEndPoint> Read(string name, IReadOnlyList<string> written, IReadOnlyList<ListedNode> others)
    {
        var links = others.Count > 0 ? others[0].Links.Count : written.Count;
        if (written.Count != links)
            throw Bad(name, $"{Counted.Of(written.Count, "address")} given, but the cluster has {Counted.Of(links, "link")}");
        return [.. written.Select((text, link) => Read(name, text, link, others))];
    }

    private static IPEndPoint Read(string name, string text, int link, IReadOnlyList<ListedNode> others)
    {
        if (!WrittenAddress.TryRead(text, out var address))
            throw Bad(name, $"\"{text}\" is not an address like 10.0.0.4, 10.0.0.4:5405 or fd00::4; host names are not resolved");
        if (address.Port != 0)
            return address;
        List<int> ports = [.. others.Where(node => node.Links.Count > link).Select(node => node.Links[link].Port).Distinct()];
        return ports.Count <= 1
            ? new IPEndPoint(address.Address, ports.Count == 0 ? ConfigInitCommand.DefaultPort : ports[0])
            : throw Bad(name, $"the other nodes use different ports on link {(char)('A' + link)} ({string.Join(", ", ports)}); specify a port, for example {new IPEndPoint(address.Address, ports[0])}");
    }

    private static CliException Bad(string name, string problem) => new(ErrorCatalogue.BadNode, ("node", name), ("problem", problem));
}

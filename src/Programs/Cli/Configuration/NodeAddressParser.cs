using Membership.Changes.Editing;
using Membership.Import;
using Membership.Settings;
using Membership.Text;

namespace Membership.Cli.Configuration;

/// <summary>
/// Parses the addresses of a new node from the command line. An omitted port is taken from the existing nodes. Does no I/O.
/// </summary>
internal static class NodeAddressParser
{
    /// <summary>Returns one endpoint for each link of the cluster.</summary>
    /// <param name="name">The name of the new node, used in error messages.</param>
    /// <param name="arguments">For example <c>10.0.0.4</c>, <c>10.0.0.4:5405</c>, <c>fd00::4</c> or <c>[fd00::4]:5405</c>.</param>
    /// <param name="existingNodes">The nodes already in the configuration.</param>
    public static IReadOnlyList<LinkAddress> Read(string name, IReadOnlyList<string> arguments, IReadOnlyList<NodeListEntry> existingNodes)
    {
        var links = existingNodes.Count > 0 ? existingNodes[0].Links.Count : arguments.Count;
        if (arguments.Count != links)
            throw CreateInvalidNodeError(
                name, $"{Plural.Format(arguments.Count, "address")} given, but the cluster has {Plural.Format(links, "link")}");
        return [.. arguments.Select((text, link) => Read(name, text, link, existingNodes))];
    }

    private static LinkAddress Read(string name, string text, int link, IReadOnlyList<NodeListEntry> existingNodes)
    {
        if (AddressLiteral.ParseLink(text) is not { } address)
            throw CreateInvalidNodeError(
                name, $"\"{text}\" is not an address like 10.0.0.4, 10.0.0.4:5405, fd00::4 or n4.example.com");
        if (address.Port != 0)
            return address;
        List<int> ports = [.. existingNodes.Where(node => node.Links.Count > link).Select(node => node.Links[link].Port).Distinct()];
        return ports.Count <= 1
            ? address with { Port = ports.Count == 0 ? NodeListRules.DefaultPort : ports[0] }
            : throw CreateInvalidNodeError(
                name,
                $"the other nodes use different ports on link {(char)('A' + link)} ({string.Join(", ", ports)}); "
                + $"specify a port, for example {address with { Port = ports[0] }}");
    }

    private static CliException CreateInvalidNodeError(string name, string problem) =>
        new(ErrorCatalogue.BadNode, ("node", name), ("problem", problem));
}

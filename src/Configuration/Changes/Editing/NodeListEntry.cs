using System.Globalization;
using Membership.Configuration;
using Membership.Settings;

namespace Membership.Changes.Editing;

/// <summary>An entry in the <c>nodes</c> list of a configuration file.</summary>
/// <param name="Name">The node name.</param>
/// <param name="Id">The node id.</param>
/// <param name="Links">The address and port of each link, starting with link A.</param>
/// <param name="Votes">The node's votes, or null if the file does not set them (the default is 1).</param>
public sealed record NodeListEntry(string Name, uint Id, IReadOnlyList<LinkAddress> Links, ulong? Votes)
{
    /// <summary>Parses an item of the <c>nodes</c> list. Returns null if the item lacks a valid name, id or links.</summary>
    public static NodeListEntry? FromYaml(YamlSpan item)
    {
        if (item is not MappingSpan map || map.GetScalarText("name") is not { } name || map.Find("links") is not SequenceSpan links
            || !uint.TryParse(map.GetScalarText("id"), NumberStyles.None, CultureInfo.InvariantCulture, out var id))
            return null;
        List<LinkAddress> addresses = [];
        foreach (var link in links.Items)
        {
            if (link is not ScalarSpan scalar || AddressLiteral.ParseLink(scalar.Text) is not { } address)
                return null;
            addresses.Add(address);
        }
        ulong? votes = ulong.TryParse(map.GetScalarText("votes"), NumberStyles.None, CultureInfo.InvariantCulture, out var number)
            ? number
            : null;
        return new NodeListEntry(name, id, addresses, votes);
    }
}

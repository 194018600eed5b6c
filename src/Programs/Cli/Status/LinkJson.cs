using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Membership.V1;

namespace Membership.Cli.Status;

/// <summary>The output of <c>mbr link list</c>.</summary>
internal sealed record LinkListJson(IEnumerable<PeerLinkJson> Links) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => StatusJsonContext.Default.LinkListJson;
}

/// <summary>A link with the nodes at its two ends.</summary>
internal sealed record PeerLinkJson(
    [property: JsonPropertyOrder(-1)] uint Node,
    [property: JsonPropertyOrder(-1)] uint Peer,
    [property: JsonPropertyOrder(-1)] string PeerName,
    [property: JsonIgnore] LinkJson Link) : LinkJson(Link);

/// <summary>The state and the measurements of a link.</summary>
internal record LinkJson(
    string Name, string State, long RttUs, double Loss, bool Hears, bool HeardByPeer, uint DatagramBytes, long? LastHeardMs)
{
    public static LinkJson From(LinkStatus link, string socket) => new(
        link.Name, KebabCaseEnumNames.Format(link.State, socket), link.RttUs, link.Loss, link.Hears, link.HeardByPeer, link.DatagramBytes,
        link.LastHeardMs < 0 ? null : link.LastHeardMs);
}

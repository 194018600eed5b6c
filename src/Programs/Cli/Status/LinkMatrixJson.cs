using System.Text.Json.Serialization.Metadata;

namespace Membership.Cli.Status;

/// <summary>The output of <c>mbr link matrix</c>.</summary>
internal sealed record LinkMatrixJson(
    uint SeenFrom, IEnumerable<LinkMatrixRowJson> Rows, IEnumerable<OneWayPairJson> OneWay) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => StatusJsonContext.Default.LinkMatrixJson;
}

/// <summary>A receiving node, with one cell for each other node.</summary>
internal sealed record LinkMatrixRowJson(uint Node, string Name, IEnumerable<LinkMatrixCellJson> Hears);

/// <summary>Whether the packets of a node reach the row's node, and the round-trip time if it is known.</summary>
internal sealed record LinkMatrixCellJson(uint Node, string State, long? RttUs);

/// <summary>Two nodes between which packets pass in one direction only.</summary>
/// <param name="Deaf">The node that receives nothing.</param>
/// <param name="Unheard">The node whose packets are lost.</param>
internal sealed record OneWayPairJson(uint Deaf, uint Unheard, IEnumerable<string> Links);

using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Membership.Cli.History;

/// <summary>The output of <c>mbr why NAME --at TIME</c>.</summary>
/// <param name="Unknown">The reason why no queried node knew the state at that time. Empty if one did.</param>
/// <param name="Events">The events that led to the state.</param>
internal sealed record PastResourceStateJson(
    string Name,
    string? At,
    string? Since,
    string? Until,
    string? Text,
    string? Reason,
    string? State,
    string? Owner,
    OutageJson? Outage,
    string Unknown,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] IEnumerable<HistoryEventJson>? Events,
    IEnumerable<string> Notes) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => HistoryJsonContext.Default.PastResourceStateJson;
}

/// <summary>A period in which a resource was down.</summary>
internal sealed record OutageJson(string? Since, string? Until, string Cause);

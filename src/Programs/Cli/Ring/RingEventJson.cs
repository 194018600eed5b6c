using System.ComponentModel.DataAnnotations;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Membership.Cli.Status;
using Membership.V1;

namespace Membership.Cli.Ring;

/// <summary>A view in <c>mbr ring tail</c>.</summary>
internal sealed record RingViewJson(
    [property: AllowedValues(ViewJson.Regular, ViewJson.Transitional)] string Kind,
    string Id,
    ulong Number,
    IEnumerable<RingMemberJson> Members,
    string Previous,
    long TNs) : IJsonDocument
{
    private const string EventName = "view";

    [JsonPropertyOrder(-1), AllowedValues(EventName)]
    public string Event { get; } = EventName;

    JsonTypeInfo IJsonDocument.TypeInfo => RingJsonContext.Default.RingViewJson;

    public static RingViewJson From(View view) => new(
        ViewJson.GetKind(view), view.Id, view.Number, view.Members.Select(static member => new RingMemberJson(member.Node, member.Boot)),
        view.Previous, view.TNs);
}

/// <summary>A member of the ring, with its daemon's incarnation.</summary>
internal sealed record RingMemberJson(uint Node, string Boot);

/// <summary>A message in <c>mbr ring tail</c>. The payload is written in base64, and only on request.</summary>
internal sealed record RingMessageJson(
    string RingId,
    ulong Seq,
    uint Index,
    string View,
    uint Sender,
    string Boot,
    ulong Counter,
    string Level,
    uint Size,
    string Sha256,
    long TNs,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] ReadOnlyMemory<byte>? Payload) : IJsonDocument
{
    private const string EventName = "message";

    [JsonPropertyOrder(-1), AllowedValues(EventName)]
    public string Event { get; } = EventName;

    JsonTypeInfo IJsonDocument.TypeInfo => RingJsonContext.Default.RingMessageJson;
}

/// <summary>The last line of a stream whose reader was too slow, with the position from which to resume.</summary>
internal sealed record SlowReaderDisconnectJson(
    ulong Resume,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Boot) : IJsonDocument
{
    private const string EventName = "cut";

    [JsonPropertyOrder(-1), AllowedValues(EventName)]
    public string Event { get; } = EventName;

    JsonTypeInfo IJsonDocument.TypeInfo => RingJsonContext.Default.SlowReaderDisconnectJson;
}

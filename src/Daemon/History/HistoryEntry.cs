using System.Text.Json.Serialization;
using Membership.V1;

namespace Membership.Daemon.History;

/// <summary>One event in the history, stored as one line of <see cref="HistoryFile"/>.</summary>
/// <param name="At">The time of the event on this node's wall clock.</param>
/// <param name="Kind">One of the values of <c>HistoryEvent.kind</c>.</param>
/// <param name="Text">A description of the event, with the names that were valid at that time.</param>
/// <param name="About">The names of the nodes and resources involved.</param>
internal sealed record HistoryEntry(DateTimeOffset At, string Kind, string Text, IReadOnlyList<string> About)
{
    /// <summary>A description of the event's cause.</summary>
    public string Reason { get; init; } = "";

    /// <summary>The approximate downtime of the resource, in milliseconds.</summary>
    public long SilentMs { get; init; }

    /// <summary>An id that is the same on all nodes that record this event.</summary>
    public string Id { get; init; } = "";

    /// <summary>For a membership change, the names of the members of the new view.</summary>
    public IReadOnlyList<string>? Members { get; init; }

    /// <summary>For a resource event, the name of the new owner node, or null if the resource has no owner.</summary>
    public string? Owner { get; init; }

    public HistoryEvent ToProto() =>
        new()
        {
            UnixMs = At.ToUnixTimeMilliseconds(),
            Kind = Kind,
            Text = Text,
            Reason = Reason,
            About = { About },
            SilentMs = SilentMs,
            Id = Id,
            Members = { Members ?? [] },
            Owner = Owner ?? "",
        };
}

/// <summary>The JSON serialization settings for the history file.</summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault,
    RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(HistoryEntry))]
internal sealed partial class HistoryEntryJson : JsonSerializerContext;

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
    /// <summary>The kind of a resource's state that lasts until something changes.</summary>
    public const string ResourceKind = "resource";

    /// <summary>The kind of a resource's state that is expected to end by itself: starting, stopping, or waiting to start.</summary>
    public const string TransitionKind = "transition";

    /// <summary>A description of the event's cause.</summary>
    public string Reason { get; init; } = "";

    /// <summary>For a resource that runs again, the approximate length of its outage, in milliseconds.</summary>
    public long SilentMs { get; init; }

    /// <summary>An id that is the same on all nodes that record this event.</summary>
    public string Id { get; init; } = "";

    /// <summary>For a membership change, the names of the members of the new view.</summary>
    public IReadOnlyList<string>? Members { get; init; }

    /// <summary>For a resource event, the name of the new owner node, or null if the resource has no owner.</summary>
    public string? Owner { get; init; }

    /// <summary>The resource's new state, or the step of a fencing operation. Null for other events, and in older files.</summary>
    public string? State { get; init; }

    /// <summary>The code of the <see cref="OutageCause"/>, or null if there is none.</summary>
    public string? Cause { get; init; }

    /// <summary>For a resource that is not running, the length of its outage so far, in milliseconds.</summary>
    public long DownMs { get; init; }

    /// <summary>The event happened at an unknown time before <see cref="At"/>, while this daemon was not in the primary view.</summary>
    public bool LearnedLate { get; init; }

    /// <summary>Only in the file: the confidential pieces of the reason are marked. Without this, all of it is confidential.</summary>
    public bool Marked { get; init; }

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
            State = State ?? "",
            Cause = Cause ?? "",
            DownMs = DownMs,
            LearnedLate = LearnedLate,
        };
}

/// <summary>The JSON serialization settings for the history file.</summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault,
    RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(HistoryEntry))]
internal sealed partial class HistoryEntryJson : JsonSerializerContext;

using System.Text.Json.Serialization;
using Membership.Daemon.Timeline;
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

    public const string FailureKind = "failure";

    /// <summary>The kind of a fencing operation's result. There is one per attempt.</summary>
    public const string FencingResultKind = "machine";

    public const string FencingStepKind = "fencing";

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

    /// <summary>Set for a failure, and for the stops and starts that a failure causes.</summary>
    public CrashLoop? Loop { get; init; }

    /// <summary>Only in the file: the latest time of an earlier line, if that is after <see cref="At"/>.</summary>
    public DateTimeOffset? Follows { get; init; }

    /// <summary>Only in the file: how <see cref="Picture"/> differs from that of the previous line. Release 0.3.0 wrote none.</summary>
    public PictureChange? Change { get; init; }

    /// <summary>Only before the entry is stored: the state of the cluster just after the event.</summary>
    [JsonIgnore]
    public ClusterPicture Picture { get; init; } = ClusterPicture.Unknown;

    /// <summary>The id of a view's entry ends with "lost" or "left" in every release.</summary>
    private bool IsFault => (Kind, State) is ("no-quorum" or FencingResultKind or FailureKind, _)
        or (ResourceKind, "failed" or "blocked") or (FencingStepKind, FencingEvent.WatchdogReset)
        || (State == "unknown" && DownMs > 0) || (Kind == "view" && Id.EndsWith(" lost", StringComparison.Ordinal));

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
            IsFault = IsFault,
        };
}

/// <summary>Marks the entries that repeat each other while a service keeps failing.</summary>
/// <param name="Key">The same for the failures of one kind in a series, and for the states of one resource that follow them.</param>
/// <param name="Since">The time of the first failure.</param>
/// <param name="Count">The number of failures so far.</param>
internal sealed record CrashLoop(string Key, DateTimeOffset Since, int Count);

/// <summary>The JSON serialization settings for the history file.</summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault,
    RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(HistoryEntry))]
internal sealed partial class HistoryEntryJson : JsonSerializerContext;

using System.Text.Json.Serialization;
using Membership.V1;

namespace Membership.Web;

/// <summary>One event of the history.</summary>
/// <param name="Failure">The event is a lost, fenced or reset node, lost quorum, or a resource that failed or is down.</param>
/// <param name="Service">The resource, for an event of that kind.</param>
public sealed record PageEvent(
    long At, string Kind, string Text, string Reason, bool Failure, long SilentMs, string Owner, IEnumerable<string> Members,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Service)
{
    /// <summary>Converts an event without redaction.</summary>
    public static PageEvent From(HistoryEvent recorded) => new(
        recorded.UnixMs, recorded.Kind, recorded.Text, recorded.Reason, IsFailure(recorded), recorded.SilentMs, recorded.Owner,
        recorded.Members, recorded.Kind == "resource" ? recorded.About[0] : null);

    /// <remarks>
    /// An event's id ends with a code: "lost" or "left" for departed members, the new state for a resource, and the outcome for
    /// fencing. The codes are the same in every release.
    /// </remarks>
    private static bool IsFailure(HistoryEvent recorded) => (recorded.Kind, recorded.Id.Split(' ')[^1])
        is ("no-quorum" or "machine" or "failure", _) or ("view", "lost") or ("resource", "Failed" or "Blocked")
        or ("fencing", "watchdog-reset");
}

internal sealed record PageHistory(IEnumerable<PageEvent> Events);

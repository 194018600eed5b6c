using Membership.V1;

namespace Membership.Web;

/// <summary>One event of the history, as in <see cref="HistoryEvent"/>.</summary>
/// <param name="FirstAt">For a folded crash loop, the time of its first failure.</param>
public sealed record PageEvent(
    long At, string Position, string Kind, string Text, string Reason, bool Failure, long SilentMs, bool LearnedLate, uint RepeatCount,
    long FirstAt)
{
    /// <summary>Converts an event without redaction.</summary>
    public static PageEvent From(HistoryEvent recorded) => new(
        recorded.UnixMs, recorded.Position, recorded.Kind, recorded.Text, recorded.Reason, recorded.IsFault, recorded.SilentMs,
        recorded.LearnedLate, recorded.RepeatCount, recorded.FirstUnixMs);
}

/// <param name="Older">The parameter <c>before</c> of the next page. Empty if there is none.</param>
internal sealed record PageHistory(IEnumerable<PageEvent> Events, string Older);

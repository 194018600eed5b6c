using Membership.V1;

namespace Membership.Daemon.History;

/// <summary>Omits the brief transitions of resources from a listing. Every move has several, and its final entry sums them up.</summary>
/// <param name="request">Names the transitions to keep.</param>
/// <param name="now">The time up to which the current transitions have lasted.</param>
internal sealed class TransitionFilter(GetHistoryRequest request, DateTimeOffset now)
{
    /// <summary>A transition that lasts this long is listed by default, because it explains where the time of an outage went.</summary>
    private static readonly TimeSpan ListedDurationMin = TimeSpan.FromSeconds(5);

    private readonly Dictionary<string, DateTimeOffset> _nextChanges = [];
    private DateTimeOffset _observedUntil = now;

    /// <summary>Returns false for a brief transition that the request does not ask for. Call it for each entry, newest first.</summary>
    public bool Admit(EntryHeader entry)
    {
        if (entry.Kind is "start" or "stop" or "no-quorum")
        {
            _nextChanges.Clear();
            _observedUntil = entry.At;
        }

        if (entry is not { Kind: HistoryEntry.ResourceKind or HistoryEntry.TransitionKind, About: [var name, ..] }) return true;
        var isBrief = _nextChanges.GetValueOrDefault(name, _observedUntil) - entry.At < ListedDurationMin;
        _nextChanges[name] = entry.At;
        return entry.Kind != HistoryEntry.TransitionKind || !isBrief || request.AllTransitions || name == request.TransitionsOf;
    }
}

using Membership.V1;

namespace Membership.Daemon.History;

/// <summary>Omits the brief transitions of resources from a listing. Every move has several, and its final entry sums them up.</summary>
internal static class TransitionFilter
{
    /// <summary>A transition that lasts this long is listed by default, because it explains where the time of an outage went.</summary>
    public static readonly TimeSpan ListedDurationMin = TimeSpan.FromSeconds(5);

    /// <summary>Returns the entries without the brief transitions that the request does not ask for.</summary>
    /// <param name="entries">All entries, oldest first.</param>
    /// <param name="request">Names the transitions to keep.</param>
    /// <param name="now">The time up to which the current transitions have lasted.</param>
    public static IEnumerable<HistoryEntry> Apply(IReadOnlyList<HistoryEntry> entries, GetHistoryRequest request, DateTimeOffset now)
    {
        if (request.AllTransitions) return entries;
        var listed = new Stack<HistoryEntry>();
        Dictionary<string, DateTimeOffset> nextChanges = [];
        var observedUntil = now;
        foreach (var entry in entries.Reverse())
        {
            if (entry.Kind is "start" or "stop" or "no-quorum")
            {
                nextChanges.Clear();
                observedUntil = entry.At;
            }

            if (entry is { Kind: HistoryEntry.ResourceKind or HistoryEntry.TransitionKind, About: [var name, ..] })
            {
                var isBrief = nextChanges.GetValueOrDefault(name, observedUntil) - entry.At < ListedDurationMin;
                nextChanges[name] = entry.At;
                if (entry.Kind == HistoryEntry.TransitionKind && isBrief && name != request.TransitionsOf) continue;
            }

            listed.Push(entry);
        }

        return listed;
    }
}

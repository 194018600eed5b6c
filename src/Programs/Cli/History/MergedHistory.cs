using Membership.V1;

namespace Membership.Cli.History;

/// <summary>The event histories of several nodes, merged into one timeline on the first node's clock. Performs no I/O.</summary>
internal sealed class MergedHistory
{
    /// <summary>Clock offsets below this value are ignored, because nodes can record the same event this far apart.</summary>
    private const long ClockToleranceMs = 1000;

    /// <summary>
    /// Events with the same id are merged only within this interval. A later one is a separate occurrence, for example a resource that
    /// returns to an earlier state.
    /// </summary>
    private static readonly TimeSpan DuplicateWindow = TimeSpan.FromSeconds(30);

    private MergedHistory(IReadOnlyList<string> nodes, IReadOnlyList<MergedEvent> events, IReadOnlyList<string> clockWarnings) =>
        (Nodes, Events, ClockWarnings) = (nodes, events, clockWarnings);

    /// <summary>The names of the nodes whose histories are included.</summary>
    public IReadOnlyList<string> Nodes { get; }

    /// <summary>The events, oldest first. An event reported by several nodes appears once.</summary>
    public IReadOnlyList<MergedEvent> Events { get; }

    /// <summary>
    /// A warning for each node whose clock differs from the first node's. The timestamps of that node have been corrected.
    /// </summary>
    public IReadOnlyList<string> ClockWarnings { get; }

    /// <summary>An event in the merged history.</summary>
    /// <param name="At">The time of the event on the first node's clock.</param>
    /// <param name="Event">The event as reported by the best informed node, or else by the first.</param>
    /// <param name="SeenBy">The names of the nodes that recorded the event.</param>
    internal sealed record MergedEvent(DateTimeOffset At, HistoryEvent Event, IReadOnlyList<string> SeenBy);

    /// <summary>Merges the histories of several nodes.</summary>
    /// <param name="responses">The nodes' responses. The first node's clock is the reference.</param>
    public static MergedHistory Merge(IReadOnlyList<GetHistoryResponse> responses)
    {
        List<string> clockWarnings = [];
        List<(long At, string Node, HistoryEvent Event)> all = [];
        foreach (var response in responses)
        {
            var clockOffsetMs = response == responses[0] ? 0 : EstimateClockOffsetMs(responses[0], response);
            if (clockOffsetMs != 0)
                clockWarnings.Add(
                    $"the clock of {response.Node} is "
                    + $"{DurationAndSizeText.FormatDuration(TimeSpan.FromMilliseconds(Math.Abs(clockOffsetMs)))} "
                    + $"{(clockOffsetMs > 0 ? "ahead of" : "behind")} that of {responses[0].Node}; its timestamps were adjusted");
            all.AddRange(response.Events.Select(entry => (entry.UnixMs - clockOffsetMs, response.Node, entry)));
        }

        List<MergedEvent> events = [];
        Dictionary<string, List<int>> occurrences = [];   // The list indexes of the events with each key.
        foreach (var (at, node, historyEvent) in all.OrderBy(static one => one.At))
        {
            var seen = new MergedEvent(DateTimeOffset.FromUnixTimeMilliseconds(at), historyEvent, [node]);
            var key = GetKey(historyEvent);
            if (!occurrences.TryGetValue(key, out var indexes)) indexes = occurrences[key] = [];
            if (FindDuplicate(events, indexes, seen) is { } index)
            {
                var existing = events[index];
                events[index] = existing with { Event = Combine(existing.Event, historyEvent), SeenBy = [.. existing.SeenBy, node] };
                continue;
            }

            if (key.Length > 0) indexes.Add(events.Count);
            events.Add(seen);
        }

        return new MergedHistory([.. responses.Select(static response => response.Node).Distinct()], events, clockWarnings);
    }

    /// <summary>Returns a copy with only the latest <paramref name="count"/> events.</summary>
    public MergedHistory Latest(int count) => new(Nodes, [.. Events.TakeLast(count)], ClockWarnings);

    /// <summary>Returns a copy with only the events that match a predicate.</summary>
    public MergedHistory Where(Func<MergedEvent, bool> predicate) => new(Nodes, [.. Events.Where(predicate)], ClockWarnings);

    /// <summary>
    /// Returns what is the same in all records of an event. A stored history may have a node as lost that the others saw leave.
    /// </summary>
    private static string GetKey(HistoryEvent historyEvent) => (historyEvent.Kind, historyEvent.Id.Split(' ')) switch
    {
        ("view", [var view, "left" or "lost"]) => $"{view} without {string.Join(' ', historyEvent.About)}",
        _ => historyEvent.Id,
    };

    /// <summary>Returns the index of another node's record of the same occurrence, or null if there is none.</summary>
    private static int? FindDuplicate(List<MergedEvent> events, List<int> indexes, MergedEvent seen)
    {
        // A node that was absent learns of an event when it returns, however much later that is.
        var candidates = indexes.FindAll(index =>
            !events[index].SeenBy.Contains(seen.SeenBy[0]) && (seen.Event.LearnedLate || seen.At - events[index].At < DuplicateWindow));
        return candidates.Count == 0 ? null : seen.Event.LearnedLate ? candidates[^1] : candidates[0];
    }

    /// <summary>Returns the better informed of two records of one event.</summary>
    private static HistoryEvent Combine(HistoryEvent first, HistoryEvent second)
    {
        return Rank(second) > Rank(first) ? second : first;

        static int Rank(HistoryEvent record) =>
            (record.LearnedLate ? 0 : 1) + (record.Kind == "view" && record.Id.EndsWith(" left", StringComparison.Ordinal) ? 1 : 0)
            + (record.SilentMs + record.DownMs > 0 ? 1 : 0) + (record.Cause.Length > 0 ? 1 : 0);
    }

    /// <summary>
    /// Estimates how many milliseconds the other node's clock is ahead of the first node's, as the median over the events that both
    /// recorded once, as they happened.
    /// </summary>
    private static long EstimateClockOffsetMs(GetHistoryResponse first, GetHistoryResponse other)
    {
        var seen = GetTimes(first);
        var differences = GetTimes(other).Where(entry => seen.ContainsKey(entry.Key))
            .Select(entry => entry.Value - seen[entry.Key])
            .Order()
            .ToList();
        return differences.Count > 0 && differences[differences.Count / 2] is var median && Math.Abs(median) >= ClockToleranceMs
            ? median
            : 0;

        static Dictionary<string, long> GetTimes(GetHistoryResponse response) =>
            response.Events.Where(static entry => entry is { Id.Length: > 0, LearnedLate: false })
                .GroupBy(static entry => entry.Id)
                .Where(static records => records.Count() == 1)
                .ToDictionary(static records => records.Key, static records => records.First().UnixMs);
    }
}

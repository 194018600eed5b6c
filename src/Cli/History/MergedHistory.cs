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
    /// <param name="Event">The event as reported by the node that recorded it first.</param>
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
        Dictionary<string, int> latest = [];   // The list index of the latest event with each id.
        foreach (var (at, node, historyEvent) in all.OrderBy(static one => one.At))
        {
            var seen = new MergedEvent(DateTimeOffset.FromUnixTimeMilliseconds(at), historyEvent, [node]);
            if (historyEvent.Id.Length > 0 && latest.TryGetValue(historyEvent.Id, out var index) && events[index] is var existing
                && !existing.SeenBy.Contains(node) && seen.At - existing.At < DuplicateWindow)
            {
                events[index] = existing with { SeenBy = [.. existing.SeenBy, node] };
                continue;
            }

            latest[historyEvent.Id] = events.Count;
            events.Add(seen);
        }

        return new MergedHistory([.. responses.Select(static response => response.Node).Distinct()], events, clockWarnings);
    }

    /// <summary>Returns a copy with only the latest <paramref name="count"/> events.</summary>
    public MergedHistory Latest(int count) => new(Nodes, [.. Events.TakeLast(count)], ClockWarnings);

    /// <summary>Returns a copy with only the events that match a predicate.</summary>
    public MergedHistory Where(Func<MergedEvent, bool> predicate) => new(Nodes, [.. Events.Where(predicate)], ClockWarnings);

    /// <summary>
    /// Estimates how many milliseconds the other node's clock is ahead of the first node's, as the median over the events that both
    /// recorded.
    /// </summary>
    private static long EstimateClockOffsetMs(GetHistoryResponse first, GetHistoryResponse other)
    {
        var seen = first.Events.Where(static entry => entry.Id.Length > 0)
            .DistinctBy(static entry => entry.Id)
            .ToDictionary(static entry => entry.Id, static entry => entry.UnixMs);
        var differences = other.Events.Where(entry => seen.ContainsKey(entry.Id))
            .Select(entry => entry.UnixMs - seen[entry.Id])
            .Order()
            .ToList();
        return differences.Count > 0 && differences[differences.Count / 2] is var median && Math.Abs(median) >= ClockToleranceMs
            ? median
            : 0;
    }
}

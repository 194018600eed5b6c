using Membership.V1;

namespace Membership.Cli.History;

/// <summary>The event histories of several nodes, merged into one timeline on the first node's clock. Performs no I/O.</summary>
internal sealed class JoinedHistory
{
    /// <summary>Clock offsets below this value are ignored, because nodes can record the same event this far apart.</summary>
    private const long SameClockMs = 1000;

    /// <summary>Events with the same id are merged only within this interval. A later one is a separate occurrence, for example a resource that returns to an earlier state.</summary>
    private static readonly TimeSpan SameWithin = TimeSpan.FromSeconds(30);

    private JoinedHistory(IReadOnlyList<string> nodes, IReadOnlyList<SeenEvent> events, IReadOnlyList<string> clocks) => (Nodes, Events, Clocks) = (nodes, events, clocks);

    /// <summary>The names of the nodes whose histories are included.</summary>
    public IReadOnlyList<string> Nodes { get; }

    /// <summary>The events, oldest first. An event reported by several nodes appears once.</summary>
    public IReadOnlyList<SeenEvent> Events { get; }

    /// <summary>A warning for each node whose clock differs from the first node's. The timestamps of that node have been corrected.</summary>
    public IReadOnlyList<string> Clocks { get; }

    /// <summary>An event in the merged history.</summary>
    /// <param name="At">The time of the event on the first node's clock.</param>
    /// <param name="What">The event as reported by the node that recorded it first.</param>
    /// <param name="SeenBy">The names of the nodes that recorded the event.</param>
    internal sealed record SeenEvent(DateTimeOffset At, HistoryEvent What, IReadOnlyList<string> SeenBy);

    /// <summary>Merges the histories of several nodes.</summary>
    /// <param name="told">The nodes' responses. The first node's clock is the reference.</param>
    public static JoinedHistory Of(IReadOnlyList<GetHistoryResponse> told)
    {
        List<string> clocks = [];
        List<(long At, string Node, HistoryEvent What)> all = [];
        foreach (var answer in told)
        {
            var ahead = answer == told[0] ? 0 : Ahead(told[0], answer);
            if (ahead != 0) clocks.Add($"the clock of {answer.Node} is {Durations.Format(TimeSpan.FromMilliseconds(Math.Abs(ahead)))} {(ahead > 0 ? "ahead of" : "behind")} that of {told[0].Node}; its timestamps were adjusted");
            all.AddRange(answer.Events.Select(happened => (happened.UnixMs - ahead, answer.Node, happened)));
        }

        List<SeenEvent> events = [];
        Dictionary<string, int> latest = [];   // The list index of the latest event with each id.
        foreach (var (at, node, what) in all.OrderBy(static one => one.At))
        {
            var seen = new SeenEvent(DateTimeOffset.FromUnixTimeMilliseconds(at), what, [node]);
            if (what.Id.Length > 0 && latest.TryGetValue(what.Id, out var place) && events[place] is var same && !same.SeenBy.Contains(node) && seen.At - same.At < SameWithin)
            {
                events[place] = same with { SeenBy = [.. same.SeenBy, node] };
                continue;
            }

            latest[what.Id] = events.Count;
            events.Add(seen);
        }

        return new JoinedHistory([.. told.Select(static answer => answer.Node).Distinct()], events, clocks);
    }

    /// <summary>Returns a copy with only the latest <paramref name="count"/> events.</summary>
    public JoinedHistory Latest(int count) => new(Nodes, [.. Events.TakeLast(count)], Clocks);

    /// <summary>Returns a copy with only the events that match a predicate.</summary>
    public JoinedHistory Where(Func<SeenEvent, bool> isWanted) => new(Nodes, [.. Events.Where(isWanted)], Clocks);

    /// <summary>Estimates how many milliseconds the other node's clock is ahead of the first node's, as the median over the events that both recorded.</summary>
    private static long Ahead(GetHistoryResponse first, GetHistoryResponse other)
    {
        var seen = first.Events.Where(static happened => happened.Id.Length > 0).DistinctBy(static happened => happened.Id).ToDictionary(static happened => happened.Id, static happened => happened.UnixMs);
        var differences = other.Events.Where(happened => seen.ContainsKey(happened.Id)).Select(happened => happened.UnixMs - seen[happened.Id]).Order().ToList();
        return differences.Count > 0 && differences[differences.Count / 2] is var middle && Math.Abs(middle) >= SameClockMs ? middle : 0;
    }
}

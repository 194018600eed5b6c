using System.Collections.Concurrent;
using Membership.Client;
using Membership.EndToEnd.Managed;
using Membership.Namespaces;
using Membership.V1;
using Xunit;

namespace Membership.EndToEnd.Browser;

/// <summary>Records a daemon's resource tables from its watch stream, which does not involve the history.</summary>
internal sealed class LiveRecording : IAsyncDisposable
{
    private readonly ConcurrentQueue<ResourceTable> _tables = [];
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _watching;

    private LiveRecording(MembershipClient client) => _watching = Task.Run(async () =>
    {
        await foreach (var table in client.Resources.WatchAsync(_stop.Token)) _tables.Enqueue(table);
    });

    public static async Task<LiveRecording> StartAsync(MembershipClient client)
    {
        var recording = new LiveRecording(client);
        await Eventually.HoldsAsync("the first table has arrived", ManagedCluster.WaitTimeout, () => !recording._tables.IsEmpty);
        return recording;
    }

    /// <summary>Asserts that the drawn states occur in the recording in the same order. Returns how many equal a recorded table.</summary>
    /// <remarks>
    /// The stream leaves tables out while changes follow each other closely. Such a state must lie between two consecutive recorded ones.
    /// </remarks>
    public int Compare(IEnumerable<(HistoryEvent Event, DrawnState Drawn)> timeline)
    {
        var (tables, index, equalCount) = (_tables.Select(Describe).ToList(), 0, 0);
        foreach (var (recorded, drawn) in timeline)
        {
            var state = Describe(drawn);
            // The state before the event would be in the recording too.
            if (recorded is { Kind: "resource", State: "running" })
                Assert.Equal($"running {recorded.Owner}", state[recorded.About[0]].Text);
            var found = Enumerable.Range(index, tables.Count - index)
                .FirstOrDefault(each => IsEqual(state, tables[each]) || IsSkipped(state, each), -1);
            Assert.True(found >= 0, $"no live state fits the one at \"{drawn.Text}\":\n{ListDifferences(state)}");
            index = found;
            if (IsEqual(state, tables[found])) equalCount++;
        }

        return equalCount;

        bool IsSkipped(Dictionary<string, Item> state, int each) =>
            each + 1 < tables.Count && !IsEqual(state, tables[each + 1]) && LiesBetween(state, tables[each], tables[each + 1]);

        string ListDifferences(Dictionary<string, Item> state) => string.Join('\n', tables.Skip(index).Take(12).Select(table =>
            string.Join("; ", table.Where(each => each.Value.Text != state.GetValueOrDefault(each.Key)?.Text).Take(6)
                .Select(each => $"{each.Key}: {each.Value.Text}, drawn {state.GetValueOrDefault(each.Key)?.Text}"))));
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => _watching);
        _stop.Dispose();
    }

    private static bool IsEqual(Dictionary<string, Item> drawn, Dictionary<string, Item> live) =>
        drawn.Count == live.Count && live.All(each => drawn.GetValueOrDefault(each.Key)?.Text == each.Value.Text);

    /// <summary>Each item is as in one of the two tables or, if it has changed between them, in a passing state.</summary>
    private static bool LiesBetween(Dictionary<string, Item> drawn, Dictionary<string, Item> before, Dictionary<string, Item> after) =>
        drawn.Count == before.Count && drawn.All(each =>
            each.Value.Text == before[each.Key].Text || each.Value.Text == after[each.Key].Text
            || (before[each.Key] != after[each.Key] && !each.Value.Text.StartsWith("running", StringComparison.Ordinal)));

    private static Dictionary<string, Item> Describe(DrawnState drawn) => drawn.Nodes
        .Select(static node => (node.Name, new Item(node.Note)))
        .Concat(drawn.Resources.Select(static each => (each.Name, new Item($"{each.State} {each.Owner}")))).ToDictionary();

    private static Dictionary<string, Item> Describe(ResourceTable table) => table.Nodes
        .Select(static node => (node.Name, new Item(!node.Present ? "was missing" : node.Standby ? "standby" : "")))
        .Concat(table.Resources.Select(static each =>
            (each.Name, new Item($"{each.State} {(each.Owner == 0 ? "" : $"n{each.Owner}")}".ToLowerInvariant(), each.Hold))))
        .ToDictionary();

    /// <summary>The state of a node, or the state and the owner of a resource.</summary>
    /// <param name="Hold">Tells two runs of a resource apart.</param>
    private sealed record Item(string Text, ulong Hold = 0);
}

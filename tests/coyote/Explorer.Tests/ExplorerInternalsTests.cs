using System.Globalization;
using Membership.Tests;

namespace Membership.Explorer.Tests;

/// <summary>Tests the explorer's data structures, its report, its limits and its allocations per step.</summary>
public class ExplorerInternalsTests
{
    [Fact]
    public void Hash_table_behaves_like_a_HashSet()
    {
        var table = new UInt64HashTable();
        var set = new HashSet<ulong>();
        var random = new SplitMixRandom(1);
        for (var i = 0; i < 100_000; i++)
        {
            var hash = (ulong)random.NextBelow(40_000);
            Assert.Equal(set.Add(hash), table.Add(hash));
        }

        Assert.Equal(set.Count, table.Count);
        Assert.Contains(0UL, set);
    }

    [Fact]
    public void Fingerprint_of_a_hot_monitor_is_the_same_in_every_process()
    {
        var monitors = new LivenessMonitors();

        monitors.MarkHot("answer", 0);

        Assert.Equal(0x965DFB7F011636ADUL, monitors.HotMonitorsHash);
        monitors.MarkCold("answer");
        Assert.Equal(0UL, monitors.HotMonitorsHash);
    }

    [Fact]
    public void Hash_table_stores_a_value_for_each_hash()
    {
        var table = new UInt64HashTable(entriesMax: 1000, hasValues: true);
        for (var hash = 0UL; hash < 2000; hash++)
        {
            table.GetOrAddValue(hash, out var isNew) = hash + 7;
            Assert.True(isNew);
        }

        for (var hash = 0UL; hash < 1000; hash++) Assert.Equal(hash + 7, table.GetOrAddValue(hash, out _));
        Assert.True(table.IsFull);
        Assert.Equal(0UL, table.GetOrAddValue(1999, out var isStillNew));
        Assert.True(isStillNew);
    }

    [Fact]
    public void Full_hash_table_sets_IsFull_and_keeps_its_entries()
    {
        var table = new UInt64HashTable(entriesMax: 100);
        for (var hash = 1UL; hash <= 200; hash++) table.Add(hash);

        Assert.True(table.IsFull);
        Assert.Equal(100, table.Count);
        Assert.False(table.Add(50));
    }

    [Fact]
    public void Clearing_the_id_table_removes_all_ids()
    {
        var table = new EventIdValueMap();
        for (var round = 0; round < 50; round++)
        {
            table.Clear();
            for (var id = -500; id < 500; id++)
            {
                table.GetOrAddValue(id, out var isNew) = (ulong)(id + 1000 + round);
                Assert.True(isNew);
            }
            for (var id = -500; id < 500; id++)
            {
                Assert.Equal((ulong)(id + 1000 + round), table.GetOrAddValue(id, out var isNew));
                Assert.False(isNew);
            }
        }
    }

    [Theory]
    [InlineData("random")]
    [InlineData("pct3")]
    [InlineData("pos")]
    [InlineData("delay3")]
    [InlineData("dfs")]
    public void Step_allocates_nothing_once_the_tables_have_grown(string strategy)
    {
        List<long> allocated = [];
        var grid = ExplorerTestModels.IndependentActors(4, 25, reportsStates: false);
        void Test(IExploration exploration)
        {
            var before = GC.GetAllocatedBytesForCurrentThread();
            grid(exploration);
            allocated.Add(GC.GetAllocatedBytesForCurrentThread() - before);
        }

        // This file passes only valid strategy names.
        new ScheduleExplorer().Run(
            Test,
            new ExploreOptions { Strategies = StrategySpecification.Parse(strategy)!, IterationsMax = 500, DeterminismCheckInterval = 0 });

        Assert.True(allocated.Count >= 500);
        // Takes the minimum over several rounds, as the Allocations helper does when it runs the rounds itself.
        Assert.Equal(0, allocated.Skip(50).Take(450).Chunk(450 / AllocationMeter.RoundCount).Min(round => round.Sum()));
    }

    [Fact]
    public void Assertion_message_is_not_formatted_if_the_assertion_holds()
    {
        var formatCount = 0;
        string Text() => $"{++formatCount}";

        void Test(IExploration exploration) => exploration.Assert(exploration.NextInteger(2) >= 0, $"never {Text()}");
        new ScheduleExplorer().Run(Test, new ExploreOptions()).ThrowIfFailed();

        Assert.Equal(0, formatCount);
    }

    [Fact]
    public void Schedule_choice_without_enabled_actors_fails_the_test()
    {
        var failure = Assert.Single(new ScheduleExplorer().Run(exploration => exploration.PickNext([]), new ExploreOptions()).Failures);

        Assert.Contains("no actor is enabled", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Text_and_json_reports_contain_statistics_and_failures()
    {
        var result = new ScheduleExplorer()
            .Run(ExplorerTestModels.LostUpdate(2, reportsStates: true), new ExploreOptions { StopAtFailure = false });

        var text = result.ToString();
        Assert.Contains(
            string.Create(CultureInfo.InvariantCulture, $"1000 iterations, {result.Steps} steps, 6 schedules, "), text,
            StringComparison.Ordinal);
        Assert.Contains("found an update was lost, the register holds", text, StringComparison.Ordinal);
        using var json = System.Text.Json.JsonDocument.Parse(result.ToJson());
        Assert.Equal(6, json.RootElement.GetProperty("distinct_schedules").GetInt32());
        Assert.Equal("s1", json.RootElement.GetProperty("failures")[0].GetProperty("shrunk").GetString());
        Assert.Equal("assertion", json.RootElement.GetProperty("failures")[0].GetProperty("kind").GetString());
        Assert.True(json.RootElement.GetProperty("iterations_per_second").GetDouble() > 0);
    }

    [Fact]
    public void Exploration_stops_at_its_time_limit()
    {
        var result = new ScheduleExplorer()
            .Run(
                ExplorerTestModels.IndependentActors(3, 3, reportsStates: false),
                new ExploreOptions { IterationsMax = long.MaxValue / 2, TimeMax = TimeSpan.FromMilliseconds(50), ThreadCount = 2 });

        Assert.InRange(result.Iterations, 1, 100_000_000);
    }

    [Fact]
    public void Exploration_stops_when_cancelled()
    {
        using var cancel = new CancellationTokenSource();
        void Test(IExploration exploration)
        {
            if (exploration.NextInteger(50) == 7) cancel.Cancel();
        }

        var result = new ScheduleExplorer().Run(Test, new ExploreOptions { IterationsMax = 1_000_000_000, Cancellation = cancel.Token });

        Assert.True(result.Iterations < 1_000_000_000);
    }
}

using Membership.Namespaces;
using Xunit;

namespace Membership.Samples.Tests;

/// <summary>Runs each sample as a user would, with several processes at once, against real daemons.</summary>
public sealed partial class SampleTests(SampleCluster cluster) : IClassFixture<SampleCluster>
{
    [Fact]
    public async Task PrintViews_shows_members_and_quorum_and_resumes_after_a_daemon_restart()
    {
        await using var sample = SampleProcess.Start("PrintViews", cluster.Socket(3));
        await sample.WaitForLineAsync("a view with all nodes", line =>
            line.StartsWith("view ", StringComparison.Ordinal) && line.EndsWith("members=n1,n2,n3", StringComparison.Ordinal));
        await sample.WaitForLineAsync("that it is quorate", line => line.StartsWith("quorum yes votes=3/3", StringComparison.Ordinal));

        cluster.Kill(3);
        await sample.WaitForLineAsync("that it is not connected", line => line.StartsWith("not connected", StringComparison.Ordinal));
        int before = sample.Lines.Count;
        cluster.Start(3);
        await cluster.WaitForQuorateViewAsync();
        await sample.WaitForLineAsync("a new view with all nodes", line =>
            line.EndsWith("members=n1,n2,n3", StringComparison.Ordinal) && sample.Lines.Skip(before).Contains(line));
        await sample.StopAsync();

        Assert.Equal("stopped", sample.Lines[^1]);
    }

    [Fact]
    public async Task Chat_shows_all_members_the_same_lines_in_the_same_order()
    {
        await using var ada = SampleProcess.Start("Chat", cluster.Socket(1), "ada");
        await ada.WaitForLineAsync("that it has joined", line => line.StartsWith("* 1 here", StringComparison.Ordinal));
        await using var bob = SampleProcess.Start("Chat", cluster.Socket(2), "bob");
        await ada.WaitForLineAsync(
            "that a second member joined", line => line.StartsWith("* 2 here, joined: n2/", StringComparison.Ordinal));

        for (int number = 0; number < 20; number++)
        {
            await ada.WriteLineAsync($"line {number}");
            await bob.WriteLineAsync($"line {number}");
        }
        await ada.WaitForLineAsync("ada: line 19");
        await ada.WaitForLineAsync("bob: line 19");
        await bob.WaitForLineAsync("ada: line 19");
        await bob.WaitForLineAsync("bob: line 19");
        await bob.StopAsync();
        await ada.WaitForLineAsync("that the second member left", line => line.StartsWith("* 1 here, left: n2/", StringComparison.Ordinal));

        Assert.Equal(40, GetChatLines(ada).Count);
        Assert.Equal(GetChatLines(ada), GetChatLines(bob));
    }

    [Fact]
    public async Task Replicated_cache_transfers_state_to_new_members_and_survives_losing_the_first_one()
    {
        await using var first = SampleProcess.Start("ReplicatedCache", cluster.Socket(1));
        await first.WriteLineAsync("a=1");
        await first.WriteLineAsync("b=2");
        await first.WaitForLineAsync("state a=1 b=2");

        await using var second = SampleProcess.Start("ReplicatedCache", cluster.Socket(2));
        await second.WaitForLastLineAsync("state a=1 b=2");
        await second.WriteLineAsync("c=3");
        await second.WriteLineAsync("a");
        await first.WaitForLineAsync("state b=2 c=3");
        first.Kill();
        await using var third = SampleProcess.Start("ReplicatedCache", cluster.Socket(3));

        await third.WaitForLastLineAsync("state b=2 c=3");
        await third.WriteLineAsync("d=4");
        await second.WaitForLineAsync("state b=2 c=3 d=4");
    }

    [Fact]
    public async Task Discovery_sample_follows_the_live_instances()
    {
        await using var first = SampleProcess.Start("Discovery", cluster.Socket(1), "a:80");
        await first.WaitForLineAsync("instances: a:80");
        await using var second = SampleProcess.Start("Discovery", cluster.Socket(2), "b:80");
        await first.WaitForLineAsync("instances: a:80 b:80");

        first.Kill();

        await second.WaitForLastLineAsync("instances: b:80");
    }

    [Fact]
    public async Task Cursor_sample_continues_where_the_killed_leader_stopped()
    {
        await using var first = SampleProcess.Start("Cursor", cluster.Socket(1));
        await first.WaitForLineAsync("exported 2");
        await using var second = SampleProcess.Start("Cursor", cluster.Socket(2));

        first.Kill();

        await second.WaitForLineAsync("a row", line => line.StartsWith("exported ", StringComparison.Ordinal));
        Assert.DoesNotContain(second.Lines.Intersect(first.Lines), line => line.StartsWith("exported ", StringComparison.Ordinal));
    }

    [Fact]
    public async Task ShardedWorker_sample_hands_half_of_its_shards_over_with_their_cursors()
    {
        await using var first = SampleProcess.Start("ShardedWorker", cluster.Socket(1));
        for (var shard = 0; shard < 6; shard++) await first.WaitForLineAsync($"shard {shard} indexed batch 1");

        await using var second = SampleProcess.Start("ShardedWorker", cluster.Socket(2));
        await Task.WhenAll(WaitForShardAsync(3), WaitForShardAsync(4), WaitForShardAsync(5));
        await first.StopAsync();
        await Task.WhenAll(WaitForShardAsync(0), WaitForShardAsync(1), WaitForShardAsync(2));

        Assert.DoesNotContain(second.Lines.Intersect(first.Lines), line => line.StartsWith("shard ", StringComparison.Ordinal));

        Task WaitForShardAsync(int shard) =>
            second.WaitForLineAsync($"shard {shard}", line => line.StartsWith($"shard {shard} ", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Leader_sample_has_one_leader_and_fails_over_when_it_dies_or_its_daemon_freezes()
    {
        await using var first = SampleProcess.Start("Leader", cluster.Socket(1));
        await first.WaitForLineAsync("leading");
        await using var second = SampleProcess.Start("Leader", cluster.Socket(2));
        await cluster.WaitForLockWaiterAsync("leader");
        Assert.DoesNotContain("leading", second.Lines);

        await cluster.RunWhileNodeFrozenAsync(1, async () =>
        {
            await second.WaitForLineAsync("leading");
            // The old leader stops a fifth of a lease before the new one starts.
            Assert.Equal("not leading: the lock is lost", first.Lines[^1]);
        });
        await cluster.WaitForLockWaiterAsync("leader");

        second.Kill();

        await first.WaitForLastLineAsync("leading");
        await first.StopAsync();
        Assert.Equal("not leading: stopped", first.Lines[^1]);
    }

    [Fact]
    public async Task Work_queue_runs_every_task_once_and_outlasts_a_worker()
    {
        await using var first = SampleProcess.Start("WorkQueue", cluster.Socket(1));
        await using var second = SampleProcess.Start("WorkQueue", cluster.Socket(2));
        await first.WaitForLineAsync("ready");
        await second.WaitForLineAsync("ready");

        for (int number = 0; number < 30; number++) await first.WriteLineAsync($"task {number}");
        await Eventually.HoldsAsync("30 tasks", TimeSpan.FromSeconds(30), () => GetAllCompleted().Count() >= 30);
        await first.StopAsync();
        await second.WriteLineAsync("task 30");
        await second.WaitForLineAsync("did task 30");

        Assert.Equal(Enumerable.Range(0, 31).Select(number => $"did task {number}").Order(), GetAllCompleted().Order());

        IEnumerable<string> GetAllCompleted() => GetCompletedTasks(first).Concat(GetCompletedTasks(second));
    }

    [Fact]
    public async Task Schedule_fires_only_in_the_leader_and_repeats_no_time_after_a_failover()
    {
        await using var first = SampleProcess.Start("Schedule", cluster.Socket(1), "--cron", "* * * * * ?");
        await first.WaitForLineAsync("that it leads", static line => line.Contains("schedule started", StringComparison.Ordinal));
        await using var second = SampleProcess.Start("Schedule", cluster.Socket(2), "--cron", "* * * * * ?");
        await cluster.WaitForLockWaiterAsync("schedule");
        await first.WaitForLineAsync("a firing", IsFiring);
        Assert.DoesNotContain(second.Lines, IsFiring);

        first.Kill();
        await second.WaitForLineAsync("a firing", IsFiring);
        await second.StopAsync();

        string[] times = [.. first.Lines.Concat(second.Lines).Where(IsFiring).Select(static line => line.Split(' ')[1])];
        Assert.Equal(times.Distinct().Order(StringComparer.Ordinal), times);

        static bool IsFiring(string line) => line.StartsWith("fired ", StringComparison.Ordinal);
    }

    [Fact]
    public async Task Cache_is_invalidated_by_a_write_and_by_a_writer_that_dies_before_its_message()
    {
        string store = Directory.CreateDirectory(Path.Combine(cluster.Folder, "store")).FullName;
        await File.WriteAllTextAsync(Path.Combine(store, "price"), "1");
        await using var reader = SampleProcess.Start("CacheInvalidation", cluster.Socket(1), store);
        await using var writer = SampleProcess.Start("CacheInvalidation", cluster.Socket(2), store);
        await ReadTwiceAfterAsync("cleared, members: 2", "1");

        await writer.WriteLineAsync("price=2");
        await ReadTwiceAfterAsync("evicted price", "2");

        await File.WriteAllTextAsync(Path.Combine(store, "price"), "3");
        writer.Kill();
        await ReadTwiceAfterAsync("cleared, members: 1", "3");
        await reader.StopAsync();

        async Task ReadTwiceAfterAsync(string line, string expected)
        {
            await reader.WaitForLastLineAsync(line);
            await reader.WriteLineAsync("price\nprice");
            await reader.WaitForLastLineAsync($"price={expected} from the cache");
            Assert.Equal($"price={expected} from the store", reader.Lines[^2]);
        }
    }

    private static List<string> GetChatLines(SampleProcess chat) =>
        [.. chat.Lines.Where(line => line.Contains(": line ", StringComparison.Ordinal))];

    private static IEnumerable<string> GetCompletedTasks(SampleProcess run) =>
        run.Lines.Where(line => line.StartsWith("did ", StringComparison.Ordinal));
}

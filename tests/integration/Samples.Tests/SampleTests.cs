using Xunit;

namespace Membership.Samples.Tests;

/// <summary>Runs each sample as a user would, with several processes at once, against real daemons.</summary>
public sealed partial class SampleTests(SampleCluster cluster) : IClassFixture<SampleCluster>
{
    [Fact]
    public async Task Print_views_shows_members_and_quorum_and_goes_on_after_a_restart_of_its_daemon()
    {
        await using var sample = SampleRun.Start("PrintViews", cluster.Socket(3));
        await sample.PrintsAsync("a view with all nodes", line => line.StartsWith("view ", StringComparison.Ordinal) && line.EndsWith("members=n1,n2,n3", StringComparison.Ordinal));
        await sample.PrintsAsync("that it is quorate", line => line.StartsWith("quorum yes votes=3/3", StringComparison.Ordinal));

        cluster.Kill(3);
        await sample.PrintsAsync("that it is not connected", line => line.StartsWith("not connected", StringComparison.Ordinal));
        int before = sample.Lines.Count;
        cluster.Start(3);
        await cluster.FormAsync();
        await sample.PrintsAsync("a new view with all nodes", line => line.EndsWith("members=n1,n2,n3", StringComparison.Ordinal) && sample.Lines.Skip(before).Contains(line));
        await sample.StopAsync();

        Assert.Equal("stopped", sample.Lines[^1]);
    }

    [Fact]
    public async Task Chat_shows_everybody_the_same_lines_in_the_same_order()
    {
        await using var ada = SampleRun.Start("Chat", cluster.Socket(1), "ada");
        await ada.PrintsAsync("that it has joined", line => line.StartsWith("* 1 here", StringComparison.Ordinal));
        await using var bob = SampleRun.Start("Chat", cluster.Socket(2), "bob");
        await ada.PrintsAsync("that a second member joined", line => line.StartsWith("* 2 here, joined: n2/", StringComparison.Ordinal));

        for (int number = 0; number < 20; number++)
        {
            await ada.TypeAsync($"line {number}");
            await bob.TypeAsync($"line {number}");
        }
        await ada.PrintsAsync("ada: line 19");
        await ada.PrintsAsync("bob: line 19");
        await bob.PrintsAsync("ada: line 19");
        await bob.PrintsAsync("bob: line 19");
        await bob.StopAsync();
        await ada.PrintsAsync("that the second member left", line => line.StartsWith("* 1 here, left: n2/", StringComparison.Ordinal));

        Assert.Equal(40, Said(ada).Count);
        Assert.Equal(Said(ada), Said(bob));
    }

    [Fact]
    public async Task Replicated_cache_gives_its_state_to_joiners_and_survives_who_had_it()
    {
        await using var first = SampleRun.Start("ReplicatedCache", cluster.Socket(1));
        await first.TypeAsync("a=1");
        await first.TypeAsync("b=2");
        await first.PrintsAsync("state a=1 b=2");

        await using var second = SampleRun.Start("ReplicatedCache", cluster.Socket(2));
        await second.EndsWithAsync("state a=1 b=2");
        await second.TypeAsync("c=3");
        await second.TypeAsync("a");
        await first.PrintsAsync("state b=2 c=3");
        first.Kill();
        await using var third = SampleRun.Start("ReplicatedCache", cluster.Socket(3));

        await third.EndsWithAsync("state b=2 c=3");
        await third.TypeAsync("d=4");
        await second.PrintsAsync("state b=2 c=3 d=4");
    }

    [Fact]
    public async Task Leader_is_one_and_when_it_dies_or_its_daemon_is_frozen_another_one_leads()
    {
        await using var first = SampleRun.Start("Leader", cluster.Socket(1));
        await first.PrintsAsync("leading");
        await using var second = SampleRun.Start("Leader", cluster.Socket(2));
        await cluster.WaitsForLockAsync("leader");
        Assert.DoesNotContain("leading", second.Lines);

        await cluster.WhileFrozenAsync(1, async () =>
        {
            await second.PrintsAsync("leading");
            Assert.Equal("not leading: the lock is lost", first.Lines[^1]);   // the old leader stops a fifth of a lease before the new one starts
        });
        await cluster.WaitsForLockAsync("leader");

        second.Kill();

        await first.EndsWithAsync("leading");
        await first.StopAsync();
        Assert.Equal("not leading: stopped", first.Lines[^1]);
    }

    [Fact]
    public async Task Work_queue_does_every_task_once_and_shares_them()
    {
        await using var first = SampleRun.Start("WorkQueue", cluster.Socket(1));
        await using var second = SampleRun.Start("WorkQueue", cluster.Socket(2));
        await using var watcher = SampleRun.Start("Chat", cluster.Socket(3), "watcher", "work");
        await watcher.PrintsAsync("that all three members have joined", line => line.StartsWith("* 3 here", StringComparison.Ordinal));
        await watcher.StopAsync();

        // The watcher's leave is ordered before the tasks, so no task is assigned to it.
        await using var submitter = SampleRun.Start("WorkQueue", cluster.Socket(3));
        await submitter.TypeAsync("first");
        await SampleRunsAsync(["did first"]);
        for (int number = 0; number < 30; number++) await submitter.TypeAsync($"task {number}");
        string[] expected = [.. Enumerable.Range(0, 30).Select(number => $"did task {number}"), "did first"];
        await SampleRunsAsync(expected);

        string[] done = [.. Done(first), .. Done(second), .. Done(submitter)];
        Assert.Equal(expected.Order(), done.Order());
        Assert.All([first, second, submitter], run => Assert.NotEmpty(Done(run)));

        async Task SampleRunsAsync(string[] lines)
        {
            foreach (string line in lines)
                await Namespaces.Eventually.HoldsAsync(line, TimeSpan.FromSeconds(30), () => new[] { first, second, submitter }.Any(run => run.Lines.Contains(line)));
        }
    }

    private static List<string> Said(SampleRun chat) => [.. chat.Lines.Where(line => line.Contains(": line ", StringComparison.Ordinal))];

    private static IEnumerable<string> Done(SampleRun run) => run.Lines.Where(line => line.StartsWith("did ", StringComparison.Ordinal));
}

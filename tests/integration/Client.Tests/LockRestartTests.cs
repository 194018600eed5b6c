using System.Diagnostics;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.Client.Tests;

/// <summary>Tests clients that know only their local socket while real daemons restart.</summary>
[Trait("Depth", "daemons")]
public sealed class LockRestartTests(ITestOutputHelper output)
{
    private static readonly TimeSpan TestTimeout = TimeSpan.FromSeconds(60);

    [Fact]
    public Task Clients_keep_their_locks_while_their_daemon_restarts() => RestartUnderLoadAsync(programs: 6, "wan", [1]);

    [Trait("Depth", "system")]
    [Fact]
    public Task Fifty_clients_lose_no_lock_and_share_none_during_rolling_restarts() =>
        RestartUnderLoadAsync(programs: 50, "lan", [1, 2, 3, 3, 2, 1]);

    [Trait("Depth", "system")]
    [Fact]
    public async Task Lock_is_lost_before_it_is_reassigned_if_the_daemon_never_returns()
    {
        await using var cluster = new LoopbackCluster();
        await cluster.StartAllAsync();
        await using var client = Connect(cluster, 1);
        await using var other = Connect(cluster, 2);
        await using var held = await client.Locks.AcquireAsync("orders").WaitAsync(TestTimeout);
        var lost = held.Lost;
        await (await client.Locks.AcquireAsync("cached").WaitAsync(TestTimeout)).DisposeAsync();

        await StopAsync(cluster, 1);

        await using var formerlyCached = await other.Locks.AcquireAsync("cached").WaitAsync(TestTimeout);
        Assert.Null(await other.Locks.TryAcquireAsync("orders"));
        Assert.True(held.IsHeld, cluster.Log);
        await using var next = await other.Locks.AcquireAsync("orders").WaitAsync(TestTimeout);
        Assert.Equal((false, true), (held.IsHeld, lost.IsCancellationRequested));
        Assert.True(next.FencingToken > held.FencingToken);
    }

    [Trait("Depth", "system")]
    [Fact]
    public async Task Nodes_that_lose_the_lock_table_still_wait_for_the_restart_lease()
    {
        await using var cluster = new LoopbackCluster();
        await cluster.StartAllAsync();
        await using var client = Connect(cluster, 1);
        await using var held = await client.Locks.AcquireAsync("orders").WaitAsync(TestTimeout);
        await StopAsync(cluster, 1);

        cluster.Kill(1);   // It has exited, but the cluster would still wait for it.
        cluster.Kill(2);
        cluster.Kill(3);
        cluster.Start(2);
        cluster.Start(3);
        await cluster.WaitForQuorateViewAsync();

        await using var other = Connect(cluster, 2);
        await using var next = await other.Locks.AcquireAsync("orders").WaitAsync(TestTimeout);
        Assert.False(held.IsHeld);
    }

    [Trait("Depth", "system")]
    [Fact]
    public async Task Value_and_release_during_the_restart_of_a_pair_reach_the_next_holder()
    {
        await using var cluster = new LoopbackCluster(nodes: 2);
        await cluster.StartAllAsync();
        await using var client = Connect(cluster, 1);
        await using var other = Connect(cluster, 2);
        await using var kept = await client.Locks.AcquireAsync("invoices").WaitAsync(TestTimeout);
        var held = await client.Locks.AcquireAsync("orders").WaitAsync(TestTimeout);
        var waiting = other.Locks.AcquireAsync("orders");
        await StopAsync(cluster, 1);

        held.Write([42]);
        await held.DisposeAsync();
        cluster.Start(1);

        await using var next = await waiting.WaitAsync(TestTimeout);
        Assert.Equal([42], next.Value.ToArray());
        Assert.True(kept.IsHeld, cluster.Log);
    }

    /// <summary>Each program holds a lock of its own throughout, and takes turns with the others on a few contended locks.</summary>
    private async Task RestartUnderLoadAsync(int programs, string timing, int[] restarts)
    {
        await using var cluster = new LoopbackCluster(timing: timing);
        await cluster.StartAllAsync();
        using var stop = new CancellationTokenSource();
        var history = new HoldHistory();
        var turns = new int[programs];
        Task[] workers = [.. Enumerable.Range(0, programs).Select(WorkAsync)];
        try
        {
            await WaitForTurnsAsync();
            foreach (var node in restarts)
            {
                var clock = Stopwatch.StartNew();
                await StopAsync(cluster, node);
                output.WriteLine($"n{node} stopped after {clock.ElapsedMilliseconds} ms");
                cluster.Start(node);
                await WaitForTurnsAsync();
                output.WriteLine($"all programs had worked again after {clock.ElapsedMilliseconds} ms");
            }
        }
        finally
        {
            await stop.CancelAsync();
            await Task.WhenAll(workers).WaitAsync(TestTimeout);
        }

        output.WriteLine($"{turns.Sum()} turns");
        Assert.True(history.FindViolations() is [], $"{string.Join('\n', history.FindViolations())}\n{cluster.Log}");

        Task WaitForTurnsAsync()
        {
            int[] before = [.. turns];
            return Eventually.HoldsAsync(
                "two more turns of each program", TestTimeout, () => turns.Zip(before).All(static pair => pair.First >= pair.Second + 2),
                () => cluster.Log);
        }

        async Task WorkAsync(int program)
        {
            await using var client = Connect(cluster, 1 + (program % 3));
            await using var own = await client.Locks.AcquireAsync($"own {program}", stop.Token);
            history.Record(own, isStart: true);
            while (!stop.IsCancellationRequested)
            {
                await using var held = await client.Locks.AcquireAsync($"contended {program % 4}");
                history.Record(held, isStart: true);
                await Task.Delay(program == 0 ? 400 : 10);   // The work. One program's turns outlast the daemon's shutdown.
                history.Record(held, isStart: false);
                Interlocked.Increment(ref turns[program]);
            }

            history.Record(own, isStart: false);
        }
    }

    private static MembershipClient Connect(LoopbackCluster cluster, int node) => MembershipClient.Create(cluster.GetSocketPath(node));

    private static async Task StopAsync(LoopbackCluster cluster, int node)
    {
        cluster.Daemon(node).Terminate();
        Assert.Equal(0, await cluster.Daemon(node).WaitForExitAsync(TestTimeout));
    }

    /// <summary>The starts and ends of all critical sections, in real-time order.</summary>
    private sealed class HoldHistory
    {
        private readonly List<(string Name, ulong Token, bool IsStart, bool IsHeld)> _events = [];

        public void Record(HeldLock held, bool isStart)
        {
            var entry = (held.Name, held.FencingToken, isStart, held.IsHeld);
            lock (_events) _events.Add(entry);
        }

        public List<string> FindViolations() =>
        [
            .. _events.Where(static entry => !entry.IsHeld).Select(static entry => $"lost: {entry}"),
            .. _events.GroupBy(static entry => entry.Name)
                .SelectMany(static events => events.Zip(events.Skip(1)))
                .Where(static pair => pair.Second.IsStart && (pair.First.IsStart || pair.Second.Token <= pair.First.Token))
                .Select(static pair => $"held twice or out of order: {pair}"),
        ];
    }
}

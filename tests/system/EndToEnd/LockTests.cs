using System.Globalization;
using Membership.Client;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>Tests client locks on three nodes while the nodes freeze, crash and are partitioned.</summary>
public class LockTests(ITestOutputHelper output) : ClusterTest(output)
{
    private const int ClientsPerNode = 2;
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan FreezeDuration = Environment.GetEnvironmentVariable("MEMBERSHIP_TEST_DEPTH") == "system"
        ? TimeSpan.FromSeconds(30)
        : TimeSpan.Zero;

    [RootFact]
    [Trait("Depth", "system")]
    public async Task Lock_protected_counter_loses_no_update_when_nodes_freeze_crash_or_are_partitioned()
    {
        await StartAsync();
        var counter = new GuardedCounter();
        using var stop = new CancellationTokenSource();
        Task[] clients =
        [
            .. Cluster.Nodes.SelectMany(
                node => Enumerable.Range(0, ClientsPerNode).Select(_ => IncrementUnderLockAsync(node, counter, stop.Token))),
        ];
        await WaitForProgressAsync(counter, "at first");

        Node(1).Daemon.Pause();
        await WaitForProgressAsync(counter, "while a daemon is frozen");
        await Task.Delay(FreezeDuration);
        Node(1).Daemon.Resume();
        Cluster.Network.Partition([2], [1, 3]);
        await WaitForProgressAsync(counter, "while a node is isolated");
        Cluster.Network.Heal();
        Node(3).Daemon.Kill();
        await WaitForProgressAsync(counter, "after a daemon was killed");
        Node(3).Start();
        await Cluster.WaitForViewAsync(WaitTimeout);
        await WaitForProgressAsync(counter, "after all nodes are back");

        await stop.CancelAsync();
        await Task.WhenAll(clients);
        Assert.Empty(counter.Violations);
        Assert.Equal(counter.AcknowledgedIncrementCount, counter.Value);
    }

    [RootFact]
    public async Task Lock_run_holds_the_lock_while_its_command_runs_and_stops_it_before_the_next_holder_starts()
    {
        await StartAsync();
        using var first = StartLockRun(1);
        await Eventually.HoldsAsync("a holder", WaitTimeout, () => first.Timestamps.Count > 0);
        using var second = StartLockRun(2);
        await Eventually.HoldsAsync(
            "a waiting command", WaitTimeout,
            () => ExternalCommand.Run(ExecutablesUnderTest.CliPath, "lock", "list", "orders", "--json", "--socket", Node(3).SocketPath)
                .Contains("\"waiting\":[{", StringComparison.Ordinal));
        Assert.Empty(second.Timestamps);

        first.Kill();
        await AssertHandoverAsync(first, second, "mbr was killed");
        using var third = StartLockRun(3);
        second.Pause();
        await AssertHandoverAsync(second, third, "mbr was frozen");
        second.Resume();
        Assert.Equal(75, await second.WaitForExitAsync(WaitTimeout));
        using var fourth = StartLockRun(2);
        third.KillSupervisorProcess();
        await AssertHandoverAsync(third, fourth, "the guard process was killed");
        using var last = StartLockRun(3);
        Node(2).Daemon.Pause();
        await AssertHandoverAsync(fourth, last, "the daemon was frozen");
        Assert.Equal(75, await fourth.WaitForExitAsync(WaitTimeout));
        Node(2).Daemon.Resume();
    }

    [Trait("Depth", "system")]
    [RootFact]
    public async Task Lock_run_continues_while_its_daemon_restarts()
    {
        await StartAsync();
        using var first = StartLockRun(1);
        await Eventually.HoldsAsync("a holder", WaitTimeout, () => first.Timestamps.Count > 0);
        using var second = StartLockRun(2);

        Node(1).Daemon.Terminate();
        await Node(1).Daemon.WaitForExitAsync(WaitTimeout);
        await WaitForWorkAsync("without a daemon");
        Node(1).Start();
        await Cluster.WaitForViewAsync(WaitTimeout);
        await WaitForWorkAsync("with the next daemon");

        Assert.Empty(second.Timestamps);
        first.Kill();
        await AssertHandoverAsync(first, second, "mbr was killed after the restart");

        Task WaitForWorkAsync(string when)
        {
            var since = first.Timestamps[^1];
            return Eventually.HoldsAsync($"work for longer than a lease {when}", WaitTimeout, () => first.Timestamps[^1] > since + 2);
        }
    }

    private static async Task AssertHandoverAsync(LockRunProcess former, LockRunProcess next, string why)
    {
        await Eventually.HoldsAsync($"the next holder when {why}", WaitTimeout, () => next.Timestamps.Count > 10);
        Assert.True(
            former.Timestamps[^1] < next.Timestamps[0],
            string.Create(
                CultureInfo.InvariantCulture,
                $"{why}: the previous command ran until {former.Timestamps[^1]:F3}, the next one began at {next.Timestamps[0]:F3}"));
    }

    /// <summary>Starts <c>mbr lock run</c> on a node. The command does its work in an orphaned process in a separate session.</summary>
    private LockRunProcess StartLockRun(int node) =>
        new(
            "lock", "run", "orders", "--socket", Node(node).SocketPath, "--", "sh", "-c",
            "setsid -f sh -c 'while :; do date +%s.%N; sleep 0.01; done'; sleep 300");

    private static async Task WaitForProgressAsync(GuardedCounter counter, string when)
    {
        var before = counter.Value;
        await Eventually.HoldsAsync(
            $"ten critical sections {when}", WaitTimeout, () => counter.Value >= before + 10, () => $"{counter.Value - before}");
    }

    private static async Task IncrementUnderLockAsync(ClusterNode node, GuardedCounter counter, CancellationToken cancellationToken)
    {
        await using var client = MembershipClient.Create(new MembershipClientOptions
        {
            Endpoint = node.SocketPath,
            ReconnectFor = Timeout.InfiniteTimeSpan,
            CallTimeout = TimeSpan.FromSeconds(1),
        });
        while (!cancellationToken.IsCancellationRequested)
        {
            try
            {
                await using var held = await client.Locks.AcquireAsync("counter", cancellationToken);
                await counter.IncrementAsync(held);
            }
            catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
            {
                return;
            }
        }
    }

    /// <summary>
    /// A counter with a delay between read and write, so that it loses updates without a lock. Rejects fencing tokens older than the newest
    /// one seen.
    /// </summary>
    private sealed class GuardedCounter
    {
        private readonly Lock _gate = new();
        private readonly List<string> _violations = [];
        private ulong _lastFencingToken;
        private HeldLock? _currentHolder;

        public int Value { get; private set; }

        public int AcknowledgedIncrementCount { get; private set; }

        public IReadOnlyList<string> Violations => _violations;

        public async Task IncrementAsync(HeldLock held)
        {
            int seen;
            lock (_gate)
            {
                if (_currentHolder is { IsHeld: true } other && held.IsHeld)
                    _violations.Add(
                        $"token {held.FencingToken} entered the critical section while token {other.FencingToken} was still in it");
                if (held.FencingToken < _lastFencingToken) return;   // The lock was lost before this point.
                (_currentHolder, _lastFencingToken, seen) = (held, held.FencingToken, Value);
            }

            await Task.Delay(TimeSpan.FromMilliseconds(2)).WaitAsync(held.Lost).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            lock (_gate)
            {
                if (_currentHolder == held) _currentHolder = null;
                if (!held.IsHeld || held.FencingToken < _lastFencingToken) return;   // The lock was lost during the delay.
                Value = seen + 1;
                AcknowledgedIncrementCount++;
            }
        }
    }
}

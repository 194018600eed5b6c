using System.Globalization;
using Membership.Client;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>Tests client locks on three nodes while the nodes freeze, crash and are partitioned.</summary>
public class LockTests(ITestOutputHelper output) : ClusterTest(output)
{
    private const int ProgramsPerNode = 2;
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan FrozenFor = Environment.GetEnvironmentVariable("MEMBERSHIP_TEST_DEPTH") == "system" ? TimeSpan.FromSeconds(30) : TimeSpan.Zero;

    [RootFact]
    public async Task A_counter_under_a_lock_has_counted_every_section_whatever_happened_to_the_machines()
    {
        await StartAsync();
        var counter = new GuardedCounter();
        using var over = new CancellationTokenSource();
        Task[] programs = [.. Cluster.Nodes.SelectMany(node => Enumerable.Range(0, ProgramsPerNode).Select(_ => CountAsync(node, counter, over.Token)))];
        await GoesOnAsync(counter, "at first");

        Node(1).Daemon.Pause();
        await GoesOnAsync(counter, "while a daemon is frozen");
        await Task.Delay(FrozenFor);
        Node(1).Daemon.Resume();
        Cluster.Network.Split([2], [1, 3]);
        await GoesOnAsync(counter, "while a node is isolated");
        Cluster.Network.Heal();
        Node(3).Daemon.Kill();
        await GoesOnAsync(counter, "after a daemon was killed");
        Node(3).Start();
        await Cluster.OneViewAsync(Limit);
        await GoesOnAsync(counter, "after all nodes are back");

        await over.CancelAsync();
        await Task.WhenAll(programs);
        Assert.Empty(counter.Faults);
        Assert.Equal(counter.Acknowledged, counter.Value);
    }

    [RootFact]
    public async Task A_command_has_its_lock_as_long_as_it_runs_and_runs_no_longer_than_it_has_it()
    {
        await StartAsync();
        using var first = Run(1);
        await Eventually.HoldsAsync("a holder", Limit, () => first.Lines.Count > 0);
        using var second = Run(2);
        await Eventually.HoldsAsync("a waiting command", Limit, () => Command.Run(DaemonProgram.Cli, "lock", "list", "orders", "--json", "--socket", Node(3).SocketPath).Contains("\"waiting\":[{", StringComparison.Ordinal));
        Assert.Empty(second.Lines);

        first.Kill();
        await NextAsync(first, second, "mbr was killed");
        using var third = Run(3);
        second.Pause();
        await NextAsync(second, third, "mbr was frozen");
        second.Resume();
        Assert.Equal(75, await second.ExitAsync(Limit));
        using var fourth = Run(2);
        third.KillGuard();
        await NextAsync(third, fourth, "the guard process was killed");
        using var last = Run(3);
        Node(2).Daemon.Pause();
        await NextAsync(fourth, last, "the daemon was frozen");
        Assert.Equal(75, await fourth.ExitAsync(Limit));
        Node(2).Daemon.Resume();
    }

    private static async Task NextAsync(LockRun former, LockRun next, string why)
    {
        await Eventually.HoldsAsync($"the next holder when {why}", Limit, () => next.Lines.Count > 10);
        Assert.True(former.Lines[^1] < next.Lines[0], string.Create(CultureInfo.InvariantCulture, $"{why}: the previous command ran until {former.Lines[^1]:F3}, the next one began at {next.Lines[0]:F3}"));
    }

    /// <summary>Starts <c>mbr lock run</c> on a node. The command does its work in an orphaned process in a separate session.</summary>
    private LockRun Run(int node) => new("lock", "run", "orders", "--socket", Node(node).SocketPath, "--", "sh", "-c", "setsid -f sh -c 'while :; do date +%s.%N; sleep 0.01; done'; sleep 300");

    private static async Task GoesOnAsync(GuardedCounter counter, string when)
    {
        var before = counter.Value;
        await Eventually.HoldsAsync($"ten critical sections {when}", Limit, () => counter.Value >= before + 10, () => $"{counter.Value - before}");
    }

    private static async Task CountAsync(ClusterNode node, GuardedCounter counter, CancellationToken cancellationToken)
    {
        await using var client = MembershipClient.Create(new MembershipClientOptions { Endpoint = node.SocketPath, ReconnectFor = Timeout.InfiniteTimeSpan, CallTimeout = TimeSpan.FromSeconds(1) });
        while (!cancellationToken.IsCancellationRequested)
        {
            try
            {
                await using var held = await client.Locks.AcquireAsync("counter", cancellationToken);
                await counter.CountAsync(held);
            }
            catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
            {
                return;
            }
        }
    }

    /// <summary>A counter with a delay between read and write, so that it loses updates without a lock. Rejects fencing tokens older than the newest one seen.</summary>
    private sealed class GuardedCounter
    {
        private readonly Lock _gate = new();
        private readonly List<string> _faults = [];
        private ulong _lastToken;
        private HeldLock? _inside;

        public int Value { get; private set; }

        public int Acknowledged { get; private set; }

        public IReadOnlyList<string> Faults => _faults;

        public async Task CountAsync(HeldLock held)
        {
            int seen;
            lock (_gate)
            {
                if (_inside is { IsHeld: true } other && held.IsHeld) _faults.Add($"token {held.FencingToken} entered the critical section while token {other.FencingToken} was still in it");
                if (held.FencingToken < _lastToken) return;   // The lock was lost before this point.
                (_inside, _lastToken, seen) = (held, held.FencingToken, Value);
            }

            await Task.Delay(TimeSpan.FromMilliseconds(2)).WaitAsync(held.Lost).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            lock (_gate)
            {
                if (_inside == held) _inside = null;
                if (!held.IsHeld || held.FencingToken < _lastToken) return;   // The lock was lost during the delay.
                Value = seen + 1;
                Acknowledged++;
            }
        }
    }
}

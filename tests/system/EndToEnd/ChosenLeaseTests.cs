using System.Collections.Concurrent;
using System.Text.Json;
using Membership.Client;
using Membership.Namespaces;
using Membership.Tests;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>Tests locks with leases of their clients' choice on three nodes whose network, daemons and clients fail.</summary>
[Trait("Depth", "system")]
public sealed class ChosenLeaseTests(ITestOutputHelper output) : ClusterTest(output)
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan Disturbance = TimeSpan.FromSeconds(10);

    [RootFact]
    public async Task Holders_with_a_long_lease_ride_through_an_outage_a_crash_and_a_pause()
    {
        await StartAsync();
        await using var client = Connect(1, leaseSeconds: 20);
        await using var other = Connect(2, leaseSeconds: 0);
        await using var held = await client.Locks.AcquireAsync("sdk").WaitAsync(WaitTimeout);
        var lost = held.Lost;
        using var command = StartLockRun(1, "--lease", "20s", "--label", "<b>nightly</b>");
        await Eventually.HoldsAsync("a holder", WaitTimeout, () => command.Timestamps.Count > 0);
        var rivals = Task.WhenAny(other.Locks.AcquireAsync("sdk"), other.Locks.AcquireAsync("command"));

        Cluster.Network.Partition([1], [2], [3]);
        await Task.Delay(Disturbance);
        Cluster.Network.Heal();
        await WaitForSessionsAsync("an outage of the switch");
        Node(1).Daemon.Kill();
        await (await other.Locks.AcquireAsync("unrelated").WaitAsync(Disturbance)).DisposeAsync();
        Assert.Contains("reserved under a long lease", Mbr("lock", "list"), StringComparison.Ordinal);
        Node(1).Start();
        await WaitForSessionsAsync("a killed daemon");
        command.Pause();
        await Task.Delay(Disturbance);
        command.Resume();
        await WaitForSessionsAsync("a pause");

        Assert.Equal((false, false), (lost.IsCancellationRequested, rivals.IsCompleted));
        using var shown = JsonDocument.Parse(Mbr("lock", "show", "command", "--json"));
        var holder = shown.RootElement.GetProperty("locks")[0].GetProperty("holders")[0];
        Assert.Equal(
            (20_000, "<b>nightly</b>"),
            (holder.GetProperty("lease_ms").GetInt32(), holder.GetProperty("client").GetProperty("label").GetString()));

        async Task WaitForSessionsAsync(string after)
        {
            await Cluster.WaitForViewAsync(WaitTimeout);
            var since = command.Timestamps[^1];
            await Eventually.HoldsAsync($"both holders after {after}", WaitTimeout, async () =>
                command.Timestamps[^1] > since + 2 && (await other.Locks.GetAllAsync()).Count(static each => each.Leader is not null) == 2);
        }
    }

    [RootFact]
    public async Task Holder_that_is_killed_with_or_without_its_daemon_does_not_block_its_lock_for_its_lease()
    {
        await StartAsync();
        await using var other = Connect(2, leaseSeconds: 0);
        foreach (var losesDaemon in new[] { false, true })
        {
            using var command = StartLockRun(1, "--lease", "60s");
            await Eventually.HoldsAsync("a holder", WaitTimeout, () => command.Timestamps.Count > 0);

            if (losesDaemon) Node(1).Daemon.Kill();
            command.Kill();
            if (losesDaemon)
            {
                await Eventually.HoldsAsync("the daemon's exit", WaitTimeout, () => !Node(1).IsRunning);
                Node(1).Start();
            }

            await using var next = await other.Locks.AcquireAsync("command").WaitAsync(WaitTimeout);
            Assert.True(command.Timestamps[^1] < DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() / 1000.0);
        }
    }

    [RootFact(Timeout = 400_000)]
    public async Task Mixed_leases_under_random_faults_never_overlap_and_signal_each_loss_first()
    {
        var seed = TestSeedSource.Next();
        var (random, history) = (new Random(seed), new History());
        Output.WriteLine($"seed {seed}");
        await StartAsync();
        using var stop = new CancellationTokenSource();
        Task[] clients =
        [
            .. from node in Enumerable.Range(1, 3)
               from lease in new[] { 0, 2, 6 }
               select WorkAsync(
                   Connect(node, lease, movesTo: lease == 6 && node < 3 ? node + 1 : 0), new Random(random.Next()), history, stop.Token),
        ];

        for (var round = 0; round < 16; round++)
        {
            var turns = history.TurnCount;
            await Eventually.HoldsAsync($"progress before fault {round}", 2 * WaitTimeout, () => history.TurnCount > turns + 5);
            await DisturbAsync(random.Next(5), Node(random.Next(1, 4)), TimeSpan.FromSeconds(0.3 + (4 * random.NextDouble())));
        }

        await stop.CancelAsync();
        await Task.WhenAll(clients).WaitAsync(WaitTimeout);
        Output.WriteLine($"{history.TurnCount} turns, {history.LossCount} losses");
        Assert.Empty(history.Violations);
        Assert.NotEqual(0, history.LossCount);
    }

    private async Task DisturbAsync(int kind, ClusterNode node, TimeSpan duration)
    {
        Output.WriteLine($"fault {kind} on {node.Name} for {duration}");
        IReadOnlyList<ClusterNode> killed = kind == 0 ? Cluster.Nodes : kind == 1 ? [node] : [];
        foreach (var each in killed) each.Daemon.Kill();
        if (kind == 2) node.Daemon.Pause();
        if (kind == 3) Cluster.Network.Partition([1], [2], [3]);
        if (kind == 4) Cluster.Network.Partition([node.Id], [.. Enumerable.Range(1, 3).Where(id => id != node.Id)]);
        await Task.Delay(duration);
        await Eventually.HoldsAsync("the daemons' exit", WaitTimeout, () => !killed.Any(static each => each.IsRunning));
        foreach (var each in killed) each.Start();
        if (kind == 2) node.Daemon.Resume();
        Cluster.Network.Heal();
        await Cluster.WaitForViewAsync(2 * WaitTimeout);
    }

    private static async Task WorkAsync(MembershipClient client, Random random, History history, CancellationToken stop)
    {
        await using (client)
        {
            try
            {
                while (true)
                {
                    await using var held = await client.Locks.AcquireAsync($"lock{random.Next(4)}", stop);
                    var turn = history.Begin(held);
                    await Task.Delay(random.Next(10, 1200), held.Lost).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                    turn.HasEnded = true;
                }
            }
            catch (OperationCanceledException) when (stop.IsCancellationRequested)
            {
                // The test is over.
            }
        }
    }

    private MembershipClient Connect(int node, int leaseSeconds, int movesTo = 0) => MembershipClient.Create(new MembershipClientOptions
    {
        Endpoint = movesTo == 0 ? Node(node).SocketPath : $"{Node(node).SocketPath},{Node(movesTo).SocketPath}",
        LockLease = leaseSeconds == 0 ? null : TimeSpan.FromSeconds(leaseSeconds),
    });

    private LockRunProcess StartLockRun(int node, params string[] options) =>
        new(["lock", "run", "command", "--socket", Node(node).SocketPath, .. options, "--", "sh", "-c",
            "while :; do date +%s.%N; sleep 0.05; done"]);

    private string Mbr(params string[] words) =>
        ExternalCommand.Run(ExecutablesUnderTest.CliPath, [.. words, "--socket", Node(3).SocketPath]);

    private sealed record Turn(ulong Token, CancellationToken Lost)
    {
        public bool HasEnded { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }
    }

    /// <summary>When a turn begins, the previous one of that lock must have ended or must have been told of its loss.</summary>
    private sealed class History
    {
        private readonly Dictionary<string, Turn> _last = [];

        public ConcurrentQueue<string> Violations { get; } = new();

        public int TurnCount { get; private set; }

        public int LossCount { get; private set; }

        public Turn Begin(HeldLock held)
        {
            var turn = new Turn(held.FencingToken, held.Lost);
            lock (_last)
            {
                if (!held.IsHeld) return turn;
                if (_last.GetValueOrDefault(held.Name) is { } earlier)
                {
                    if (earlier.Lost.IsCancellationRequested) LossCount++;
                    else if (!earlier.HasEnded) Violations.Enqueue($"{held.Name}: {turn.Token} began while {earlier.Token} was at work");
                    if (earlier.Token >= turn.Token) Violations.Enqueue($"{held.Name}: token {turn.Token} follows {earlier.Token}");
                }

                (_last[held.Name], TurnCount) = (turn, TurnCount + 1);
                return turn;
            }
        }
    }
}

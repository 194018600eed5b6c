using System.Diagnostics;
using System.Globalization;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>Twenty clients on five nodes take turns writing one ledger, while clients, daemons and the network fail at random.</summary>
public class LedgerTests(ITestOutputHelper output) : ClusterTest(output)
{
    private const int NodeCount = 5;
    private static readonly TimeSpan FaultDuration = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);
    private readonly List<LedgerProcess> _clients = [];

    [Trait("Depth", "system")]
    [RootFact]
    public async Task Ledger_contains_every_acknowledged_entry_exactly_once_after_a_minute_of_random_faults()
    {
        await StartAsync(new NamespaceClusterOptions { NodeCount = NodeCount });
        var file = Path.Combine(Cluster.Folder, "ledger");
        for (var number = 0; number < 20; number++) _clients.Add(new LedgerProcess(Node((number % NodeCount) + 1).SocketPath, file));
        var seed = Random.Shared.Next();
        Output.WriteLine($"random seed for faults: {seed}");
        var random = new Random(seed);

        var longFreeze = _clients[^1].FreezeAsync(FaultDuration / 2);
        for (var began = Stopwatch.GetTimestamp(); Stopwatch.GetElapsedTime(began) < FaultDuration;)
            await Task.WhenAll(FailNodeAsync(random), FailClientAsync(random));
        await longFreeze;
        await Cluster.WaitForViewAsync(WaitTimeout);
        foreach (var client in _clients.Where(static client => client.HasExited)) client.Restart();
        var before = ReadLedger(file).Count;
        await Eventually.HoldsAsync(
            "twenty more entries after all nodes are back", WaitTimeout, () => ReadLedger(file).Count >= before + 20);

        List<LedgerProcess> clients = [.. _clients];
        BeforeClusterDisposal();
        var entries = ReadLedger(file);
        var acknowledged = clients.SelectMany(static client => client.AcknowledgedBalances).Order().ToList();
        Output.WriteLine($"{entries.Count} entries, {acknowledged.Count} of them acknowledged");
        Assert.Equal(
            Enumerable.Range(1, entries.Count).Select(static balance => (long)balance), entries.Select(static entry => entry.Balance));
        Assert.Equal(entries.Select(static entry => entry.Token).Order(), entries.Select(static entry => entry.Token));
        Assert.Equal(acknowledged.Distinct(), acknowledged);
        Assert.Subset(entries.Select(static entry => entry.Balance).ToHashSet(), acknowledged.ToHashSet());
    }

    protected override void BeforeClusterDisposal()
    {
        foreach (var client in _clients) client.Dispose();
        _clients.Clear();
    }

    private async Task FailNodeAsync(Random random)
    {
        var (node, time) = (Node(random.Next(NodeCount) + 1), RandomDelay(random));
        switch (random.Next(3))
        {
            case 0:
                node.Daemon.Kill();
                await node.Daemon.WaitForExitAsync(WaitTimeout);
                await Task.Delay(time);
                node.Start();
                break;
            case 1:
                node.Daemon.Pause();
                await Task.Delay(time);
                node.Daemon.Resume();
                break;
            default:
                var others = Cluster.Nodes.Select(static one => one.Id).Where(id => id != node.Id).ToList();
                var second = others[random.Next(others.Count)];
                Cluster.Network.Partition([node.Id, second], [.. others.Where(id => id != second)]);
                await Task.Delay(time);
                Cluster.Network.Heal();
                break;
        }

        await Task.Delay(RandomDelay(random));
    }

    private async Task FailClientAsync(Random random)
    {
        var client = _clients[random.Next(_clients.Count)];
        if (client.HasExited || random.Next(2) == 0) client.Restart();
        else await client.FreezeAsync(RandomDelay(random));
    }

    private static TimeSpan RandomDelay(Random random) => TimeSpan.FromMilliseconds(random.Next(100, 2500));

    private static List<(long Token, long Balance)> ReadLedger(string file)
    {
        // Cat takes no file lock. The text after the last newline may be a partial entry.
        var lines = ExternalCommand.Run("cat", file).Split('\n')[..^1];
        return
        [
            .. lines.Select(static line => line.Split(' '))
                .Select(static words =>
                    (long.Parse(words[0], CultureInfo.InvariantCulture), long.Parse(words[1], CultureInfo.InvariantCulture))),
        ];
    }
}

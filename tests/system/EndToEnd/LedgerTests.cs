using System.Diagnostics;
using System.Globalization;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>Twenty clients on five nodes take turns writing one ledger, while clients, daemons and the network fail at random.</summary>
public class LedgerTests(ITestOutputHelper output) : ClusterTest(output)
{
    private const int Nodes = 5;
    private static readonly TimeSpan FaultsFor = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(20);
    private readonly List<LedgerProgram> _programs = [];

    [Trait("Depth", "system")]
    [RootFact]
    public async Task A_ledger_has_every_acknowledged_entry_once_after_a_minute_of_random_faults()
    {
        await StartAsync(new ClusterPlan { Nodes = Nodes });
        var file = Path.Combine(Cluster.Folder, "ledger");
        for (var number = 0; number < 20; number++) _programs.Add(new LedgerProgram(Node((number % Nodes) + 1).SocketPath, file));
        var seed = Random.Shared.Next();
        Output.WriteLine($"random seed for faults: {seed}");
        var random = new Random(seed);

        var longest = _programs[^1].FreezeAsync(FaultsFor / 2);
        for (var began = Stopwatch.GetTimestamp(); Stopwatch.GetElapsedTime(began) < FaultsFor;) await Task.WhenAll(FailNodeAsync(random), FailProgramAsync(random));
        await longest;
        await Cluster.OneViewAsync(Limit);
        foreach (var program in _programs.Where(static program => program.HasEnded)) program.Restart();
        var before = Read(file).Count;
        await Eventually.HoldsAsync("twenty more entries after all nodes are back", Limit, () => Read(file).Count >= before + 20);

        List<LedgerProgram> programs = [.. _programs];
        BeforeCluster();
        var entries = Read(file);
        var acknowledged = programs.SelectMany(static program => program.Acknowledged).Order().ToList();
        Output.WriteLine($"{entries.Count} entries, {acknowledged.Count} of them acknowledged");
        Assert.Equal(Enumerable.Range(1, entries.Count).Select(static balance => (long)balance), entries.Select(static entry => entry.Balance));
        Assert.Equal(entries.Select(static entry => entry.Token).Order(), entries.Select(static entry => entry.Token));
        Assert.Equal(acknowledged.Distinct(), acknowledged);
        Assert.Subset(entries.Select(static entry => entry.Balance).ToHashSet(), acknowledged.ToHashSet());
    }

    protected override void BeforeCluster()
    {
        foreach (var program in _programs) program.Dispose();
        _programs.Clear();
    }

    private async Task FailNodeAsync(Random random)
    {
        var (node, time) = (Node(random.Next(Nodes) + 1), Draw(random));
        switch (random.Next(3))
        {
            case 0:
                node.Daemon.Kill();
                await node.Daemon.ExitAsync(Limit);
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
                Cluster.Network.Split([node.Id, second], [.. others.Where(id => id != second)]);
                await Task.Delay(time);
                Cluster.Network.Heal();
                break;
        }

        await Task.Delay(Draw(random));
    }

    private async Task FailProgramAsync(Random random)
    {
        var program = _programs[random.Next(_programs.Count)];
        if (program.HasEnded || random.Next(2) == 0) program.Restart();
        else await program.FreezeAsync(Draw(random));
    }

    private static TimeSpan Draw(Random random) => TimeSpan.FromMilliseconds(random.Next(100, 2500));

    private static List<(long Token, long Balance)> Read(string file)
    {
        var lines = Command.Run("cat", file).Split('\n')[..^1];   // cat takes no file lock. The text after the last newline may be a partial entry.
        return [.. lines.Select(static line => line.Split(' ')).Select(static words => (long.Parse(words[0], CultureInfo.InvariantCulture), long.Parse(words[1], CultureInfo.InvariantCulture)))];
    }
}

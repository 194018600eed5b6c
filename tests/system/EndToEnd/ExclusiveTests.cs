using System.Diagnostics;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>Tests that the exclusive periods of different partitions never overlap (I31), with real daemons that are partitioned or frozen.</summary>
public sealed class ExclusiveTests(ITestOutputHelper output) : QuorumTest(output)
{
    private static readonly int[] All = [1, 2, 3, 4, 5];
    private static readonly int[] Side = [1, 2, 3];
    private static readonly int[] Rest = [1, 2, 3, 4];

    private readonly List<ExclusiveRecorder> _asking = [];

    [RootFact]
    public async Task Two_sides_of_a_cut_never_may_act_at_one_instant()
    {
        await StartAsync(new ClusterPlan { Nodes = 5 });
        await AskingAsync();
        Assert.Equal(Quorate, Exclusive(1));

        var cut = Stopwatch.GetTimestamp();
        Cluster.Network.Split(Side, [4, 5]);
        await ExclusiveAsync(Side);
        Output.WriteLine($"the majority's exclusive period began {Stopwatch.GetElapsedTime(cut).TotalMilliseconds:0} ms after the partition");
        await Eventually.HoldsAsync("mbr check quorum --exclusive succeeds", SettleLimit, () => Exclusive(1) == Quorate);   // On a busy host, another node may briefly drop out.
        Assert.Equal(NotQuorate, Exclusive(4));

        Cluster.Network.Heal();
        await ExclusiveAsync(All);
        await JudgeAsync();
    }

    [Trait("Depth", "system")]
    [RootFact]
    public async Task A_frozen_daemon_answers_when_it_thaws_and_its_time_has_run_out()
    {
        await StartAsync(new ClusterPlan { Nodes = 5 });
        await AskingAsync();

        Node(5).Daemon.Pause();
        var frozen = _asking[4].Samples[^1].Verdict;
        await Eventually.HoldsAsync("an exclusive period of the other nodes without node 5", SettleLimit, () => Rest.All(node => _asking[node - 1].IsExclusive(Rest)));
        Assert.True(Stopwatch.GetTimestamp() > frozen.QuorateUntilNs, "the other nodes' exclusive period began before the frozen node's had ended");
        var thawed = Stopwatch.GetTimestamp();
        Node(5).Daemon.Resume();

        await ExclusiveAsync(All);
        var first = _asking[4].Samples.First(sample => sample.At > thawed).Verdict;
        Assert.True(first.QuorateUntilNs <= thawed || first.View.Id != frozen.View.Id, $"the resumed daemon reported quorum in its old view until {first.QuorateUntilNs}, although it resumed at {thawed}");
        await JudgeAsync();
    }

    private async Task AskingAsync()
    {
        _asking.AddRange(Cluster.Nodes.Select(node => new ExclusiveRecorder(node)));
        await ExclusiveAsync(All);
    }

    private Task ExclusiveAsync(int[] nodes) => Eventually.HoldsAsync(
        $"an exclusive period of nodes {string.Join(',', nodes)}", SettleLimit * 2, () => nodes.All(node => _asking[node - 1].IsExclusive(nodes)));

    private int Exclusive(int node)
    {
        var told = Command.Execute(DaemonProgram.Cli, "check", "quorum", "--exclusive", "--socket", Node(node).SocketPath);
        Output.WriteLine($"n{node}: exit {told.Code}: {told.Output.Trim()} {told.Error.Trim()}");
        return told.Code;
    }

    private async Task JudgeAsync()
    {
        foreach (var asking in _asking) await asking.DisposeAsync();
        var checker = ExclusiveRecorder.Check(_asking);

        Assert.Empty(checker.Violations);
        Assert.True(checker.ExclusiveTimes >= 10, $"only {checker.ExclusiveTimes} exclusive periods were reported");
    }
}

using System.Diagnostics;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>
/// Tests that the exclusive periods of different partitions never overlap (I31), with real daemons that are partitioned or frozen.
/// </summary>
public sealed class ExclusivePeriodTests(ITestOutputHelper output) : QuorumTest(output)
{
    private static readonly int[] AllNodes = [1, 2, 3, 4, 5];
    private static readonly int[] Majority = [1, 2, 3];
    private static readonly int[] AllButNode5 = [1, 2, 3, 4];

    private readonly List<ExclusivePeriodRecorder> _exclusiveRecorders = [];

    [RootFact]
    public async Task Exclusive_periods_of_two_partitions_never_overlap()
    {
        await StartAsync(new NamespaceClusterOptions { NodeCount = 5 });
        await StartPollingAsync();
        Assert.Equal(QuorateExitCode, RunExclusiveCheck(1));

        var partitionedAt = Stopwatch.GetTimestamp();
        Cluster.Network.Partition(Majority, [4, 5]);
        await WaitForExclusivePeriodAsync(Majority);
        Output.WriteLine(
            $"the majority's exclusive period began {Stopwatch.GetElapsedTime(partitionedAt).TotalMilliseconds:0} ms after the partition");
        // On a busy host, another node may briefly drop out.
        await Eventually.HoldsAsync("mbr check quorum --exclusive succeeds", SettleTimeout, () => RunExclusiveCheck(1) == QuorateExitCode);
        Assert.Equal(NotQuorateExitCode, RunExclusiveCheck(4));

        Cluster.Network.Heal();
        await WaitForExclusivePeriodAsync(AllNodes);
        await AssertNoOverlapAsync();
    }

    [Trait("Depth", "system")]
    [RootFact]
    public async Task Exclusive_period_of_a_frozen_daemon_has_expired_when_it_resumes()
    {
        await StartAsync(new NamespaceClusterOptions { NodeCount = 5 });
        await StartPollingAsync();

        Node(5).Daemon.Pause();
        var frozen = _exclusiveRecorders[4].Samples[^1].QuorumState;
        await Eventually.HoldsAsync("an exclusive period of the other nodes without node 5", SettleTimeout, () =>
            AllButNode5.All(node => _exclusiveRecorders[node - 1].IsExclusive(AllButNode5)));
        Assert.True(
            Stopwatch.GetTimestamp() > frozen.QuorateUntilNs, "the other nodes' exclusive period began before the frozen node's had ended");
        var resumedAt = Stopwatch.GetTimestamp();
        Node(5).Daemon.Resume();

        await WaitForExclusivePeriodAsync(AllNodes);
        var first = _exclusiveRecorders[4].Samples.First(sample => sample.At > resumedAt).QuorumState;
        Assert.True(
            first.QuorateUntilNs <= resumedAt || first.View.Id != frozen.View.Id,
            $"the resumed daemon reported quorum in its old view until {first.QuorateUntilNs}, although it resumed at {resumedAt}");
        await AssertNoOverlapAsync();
    }

    private async Task StartPollingAsync()
    {
        _exclusiveRecorders.AddRange(Cluster.Nodes.Select(node => new ExclusivePeriodRecorder(node)));
        await WaitForExclusivePeriodAsync(AllNodes);
    }

    private Task WaitForExclusivePeriodAsync(int[] nodes) => Eventually.HoldsAsync(
        $"an exclusive period of nodes {string.Join(',', nodes)}", SettleTimeout * 2,
        () => nodes.All(node => _exclusiveRecorders[node - 1].IsExclusive(nodes)));

    private int RunExclusiveCheck(int node)
    {
        var result = ExternalCommand.Execute(
            ExecutablesUnderTest.CliPath, "check", "quorum", "--exclusive", "--socket", Node(node).SocketPath);
        Output.WriteLine($"n{node}: exit {result.Code}: {result.Output.Trim()} {result.Error.Trim()}");
        return result.Code;
    }

    private async Task AssertNoOverlapAsync()
    {
        foreach (var periodRecorder in _exclusiveRecorders) await periodRecorder.DisposeAsync();
        var checker = ExclusivePeriodRecorder.CheckNoOverlap(_exclusiveRecorders);

        Assert.Empty(checker.Violations);
        Assert.True(checker.ExclusiveIntervalCount >= 10, $"only {checker.ExclusiveIntervalCount} exclusive periods were reported");
    }
}

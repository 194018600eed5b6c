using System.Diagnostics;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>
/// Tests quorum under network partitions. At most one partition may have quorum, and each must report its state and the missing nodes.
/// </summary>
public class QuorumPartitionTests(ITestOutputHelper output) : QuorumTest(output)
{
    /// <summary>The timeout for starting five daemons at once, which is slow on a busy host.</summary>
    private static readonly TimeSpan StartTimeout = TimeSpan.FromSeconds(45);

    private static readonly TimeSpan PartitionTimeStep = TimeSpan.FromMilliseconds(100);

    /// <summary>Detects a hang. The system tests start five daemons up to twelve times in one test.</summary>
    private const int StartupTestTimeoutMilliseconds = 600_000;

    /// <summary>
    /// The step between tested partition times: 1 in the system tests, otherwise 10. The simulator suite start-split always covers all of
    /// them, in virtual time.
    /// </summary>
    private static readonly int PartitionTimeStride = Environment.GetEnvironmentVariable("MEMBERSHIP_TEST_DEPTH") == "system" ? 1 : 10;

    [RootFact]
    public async Task Partition_of_three_nodes_keeps_quorum_and_partition_of_two_loses_it()
    {
        await StartAsync(new NamespaceClusterOptions { NodeCount = 5 });
        StartRecording();

        Cluster.Network.Partition([1, 2, 3], [4, 5]);
        await WaitForQuorumAsync(quorate: [1, 2, 3], inquorate: [4, 5]);

        AssertQuorumStatus(1, QuorateExitCode, missing: ["n4", "n5"]);
        AssertQuorumStatus(4, NotQuorateExitCode, missing: ["n1", "n2", "n3"]);
        Cluster.Network.Heal();
        await WaitForQuorumAsync(quorate: [1, 2, 3, 4, 5], inquorate: []);
        await AssertNoSplitBrainAsync();
    }

    [Trait("Depth", "system")]
    [RootFact]
    public async Task Even_split_without_tie_breaker_leaves_no_partition_with_quorum()
    {
        await StartAsync(new NamespaceClusterOptions { NodeCount = 4 });
        StartRecording();

        Cluster.Network.Partition([1, 2], [3, 4]);
        await WaitForQuorumAsync(quorate: [], inquorate: [1, 2, 3, 4]);

        AssertQuorumStatus(1, NotQuorateExitCode, missing: ["n3", "n4"]);
        AssertQuorumStatus(4, NotQuorateExitCode, missing: ["n1", "n2"]);
        await AssertNoSplitBrainAsync();
    }

    [Trait("Depth", "system")]
    [RootFact]
    public async Task Even_split_with_tie_breaker_gives_quorum_to_the_partition_with_the_lowest_node()
    {
        await StartAsync(new NamespaceClusterOptions { NodeCount = 4, Quorum = "{ mode: majority, tie_breaker: lowest }" });
        await WaitUntilAllQuorateAsync(4);
        StartRecording();

        Cluster.Network.Partition([1, 3], [2, 4]);
        await WaitForQuorumAsync(quorate: [1, 3], inquorate: [2, 4]);

        AssertQuorumStatus(3, QuorateExitCode, missing: ["n2", "n4"]);
        AssertQuorumStatus(2, NotQuorateExitCode, missing: ["n1", "n3"]);
        await AssertNoSplitBrainAsync();
    }

    [Trait("Depth", "system")]
    [RootFact]
    public async Task Three_way_split_gives_quorum_only_to_a_partition_with_a_majority()
    {
        await StartAsync(new NamespaceClusterOptions { NodeCount = 5 });
        StartRecording();

        Cluster.Network.Partition([1, 2], [3, 4], [5]);
        await WaitForQuorumAsync(quorate: [], inquorate: [1, 2, 3, 4, 5]);
        AssertQuorumStatus(1, NotQuorateExitCode, missing: ["n3", "n4", "n5"]);
        AssertQuorumStatus(3, NotQuorateExitCode, missing: ["n1", "n2", "n5"]);
        AssertQuorumStatus(5, NotQuorateExitCode, missing: ["n1", "n2", "n3", "n4"]);
        Cluster.Network.Heal();
        await WaitForQuorumAsync(quorate: [1, 2, 3, 4, 5], inquorate: []);

        Cluster.Network.Partition([1], [3], [2, 4, 5]);
        await WaitForQuorumAsync(quorate: [2, 4, 5], inquorate: [1, 3]);
        AssertQuorumStatus(5, QuorateExitCode, missing: ["n1", "n3"]);
        await AssertNoSplitBrainAsync();
    }

    [Trait("Depth", "system")]
    [RootFact]
    public async Task Two_nodes_without_a_witness_both_lose_quorum_when_partitioned()
    {
        await StartAsync(new NamespaceClusterOptions { NodeCount = 2 });
        StartRecording();

        Cluster.Network.Partition([1], [2]);
        await WaitForQuorumAsync(quorate: [], inquorate: [1, 2]);

        AssertQuorumStatus(1, NotQuorateExitCode, missing: ["n2"]);
        AssertQuorumStatus(2, NotQuorateExitCode, missing: ["n1"]);
        await AssertNoSplitBrainAsync();
    }

    [RootFact]
    public async Task Two_node_mode_keeps_quorum_in_both_partitions_and_the_split_brain_check_detects_it()
    {
        await StartAsync(new NamespaceClusterOptions { NodeCount = 2, Quorum = "{ mode: two-node }" });
        await WaitUntilAllQuorateAsync(2);
        StartRecording();

        Cluster.Network.Partition([1], [2]);
        await Eventually.HoldsAsync("both quorate alone", SettleTimeout, () =>
            Recorders.All(recorder => recorder.Current is { Quorate: true, View.Members.Count: 1 }));

        var failure = await Assert.ThrowsAsync<Xunit.Sdk.XunitException>(AssertNoSplitBrainAsync);

        Assert.Matches(
            "^two partitions were quorate for [0-9.]+ ms: node (?<one>[12]) in \\S+ of \\k<one>/\\S+ \\(.+\\) from [0-9]+ and node "
            + "(?!\\k<one>)(?<other>[12]) in \\S+ of \\k<other>/\\S+ \\(.+\\) from [0-9]+$",
            failure.Message);
    }

    [RootFact(Timeout = StartupTestTimeoutMilliseconds)]
    [Trait("Depth", "system")]
    public Task Partition_in_the_first_second_of_startup_never_causes_split_brain() => PartitionDuringStartupAsync(0, 10);

    [Trait("Depth", "system")]
    [RootFact(Timeout = StartupTestTimeoutMilliseconds)]
    public Task Partition_one_to_two_seconds_after_startup_never_causes_split_brain() => PartitionDuringStartupAsync(10, 20);

    [Trait("Depth", "system")]
    [RootFact(Timeout = StartupTestTimeoutMilliseconds)]
    public Task Partition_two_to_three_seconds_after_startup_never_causes_split_brain() => PartitionDuringStartupAsync(20, 31);

    /// <summary>
    /// Restarts all five daemons of a previously quorate cluster, and partitions them 3|2 at a multiple of 100 ms after the start. Only the
    /// three nodes may gain quorum, and there must be no split brain. (At the very first start, no node has quorum until all nodes have
    /// met.)
    /// </summary>
    private async Task PartitionDuringStartupAsync(int first, int end)
    {
        await StartAsync(new NamespaceClusterOptions { NodeCount = 5 });
        StartRecording();
        await WaitForQuorumAsync(quorate: [1, 2, 3, 4, 5], inquorate: []);
        await KillAllAsync();
        for (var step = first; step < end; step += PartitionTimeStride)
        {
            var started = Stopwatch.GetTimestamp();
            foreach (var node in Cluster.Nodes) node.Start();
            var rest = (PartitionTimeStep * step) - Stopwatch.GetElapsedTime(started);
            if (rest > TimeSpan.Zero) await Task.Delay(rest);
            Cluster.Network.Partition([1, 2, 3], [4, 5]);
            Output.WriteLine(
                $"the partition scheduled for {step * 100} ms after the start took effect after at most "
                + $"{Stopwatch.GetElapsedTime(started).TotalMilliseconds:0} ms");
            await WaitForQuorumAsync(quorate: [1, 2, 3], inquorate: [4, 5], StartTimeout);

            await KillAllAsync();
            Cluster.Network.Heal();
        }

        await AssertNoSplitBrainAsync();
    }

    private async Task KillAllAsync()
    {
        foreach (var node in Cluster.Nodes) node.Daemon.Kill();
        foreach (var node in Cluster.Nodes) await node.Daemon.WaitForExitAsync(SettleTimeout);
        await Eventually.HoldsAsync(
            "all killed daemons are recorded as unreachable", SettleTimeout, () => Recorders.All(recorder => recorder.Current is null));
    }
}

using System.Diagnostics;
using Membership.Namespaces;
using Membership.V1;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>
/// Tests two or four real daemons with a witness on a third site. At most one partition may keep quorum through partitions, crashes and
/// restarts.
/// </summary>
public partial class WitnessTests(ITestOutputHelper output) : QuorumTest(output)
{
    /// <summary>
    /// The timeout for the first grant. A witness without saved state waits for one lease plus one settle time, and then needs a node's
    /// request.
    /// </summary>
    private static readonly TimeSpan FirstGrantTimeout = TimeSpan.FromSeconds(25);

    /// <summary>
    /// The timeout for the witness's votes to move to another partition, which must wait for the full lease plus the settle time.
    /// </summary>
    private static readonly TimeSpan TakeoverTimeout = TimeSpan.FromSeconds(25);

    /// <summary>The total votes with algorithm lms (last man standing): four nodes, plus three for the witness.</summary>
    private const ulong LastManStandingVotes = 7;

    private const string VirtualIp = "10.98.0.100";

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>Holds at most one witness, which is stopped before the cluster's network is removed.</summary>
    private readonly List<WitnessFixture> _witnesses = [];

    private WitnessFixture Witness => _witnesses[0];

    [RootFact]
    public async Task Witness_gives_quorum_to_exactly_one_partitioned_node_and_the_nodes_merge_after_healing()
    {
        await StartWithWitnessAsync();

        Cluster.Network.Partition([1], [2]);
        await WaitForQuorumAsync(quorate: [1], inquorate: [2]);

        AssertQuorumStatus(1, QuorateExitCode, missing: ["n2"]);
        AssertQuorumStatus(2, NotQuorateExitCode, missing: ["n1"]);
        Assert.True((await GetQuorumStateAsync(1)).Witness is { Granted: true, Connected: true, Epoch: > 0, LeaseMs: > 0 });
        Assert.True((await GetQuorumStateAsync(2)).Witness is { Granted: false, Connected: true });
        Cluster.Network.Heal();
        await WaitForQuorumAsync(quorate: [1, 2], inquorate: []);
        await AssertNoSplitBrainAsync();
    }

    [Trait("Depth", "system")]
    [RootFact]
    public async Task Node_keeps_quorum_with_the_witness_after_its_peer_crashes()
    {
        await StartWithWitnessAsync();

        Node(1).Daemon.Kill();
        await Eventually.HoldsAsync(
            "node 2 quorate alone", SettleTimeout, () => Recorders[1].Current is { Quorate: true, View.Members.Count: 1 });

        AssertQuorumStatus(2, QuorateExitCode, missing: ["n1"]);
        await AssertNoSplitBrainAsync();
    }

    [Trait("Depth", "system")]
    [RootFact]
    public Task Node_regains_quorum_before_the_settle_time_when_its_peer_loses_power() =>
        AssertFastTakeoverAfterPowerLossAsync(dead: 1, survivor: 2);

    [Trait("Depth", "system")]
    [RootFact]
    public Task Tie_breaker_node_regains_quorum_before_the_settle_time_when_its_peer_loses_power() =>
        AssertFastTakeoverAfterPowerLossAsync(dead: 2, survivor: 1);

    [Trait("Depth", "system")]
    [RootFact]
    public async Task Restarted_isolated_tie_breaker_node_does_not_take_the_witness_votes_from_its_peer()
    {
        await StartWithWitnessAsync();
        Node(1).Daemon.Kill();
        await Eventually.HoldsAsync(
            "node 2 quorate alone", SettleTimeout, () => Recorders[1].Current is { Quorate: true, View.Members.Count: 1 });

        Cluster.Network.Partition([1], [2]);
        await Node(1).Daemon.WaitForExitAsync(SettleTimeout);
        Node(1).Start();
        await Eventually.HoldsAsync(
            "the witness's refusal at node 1", FirstGrantTimeout, () => Node(1).Daemon.Log.Contains("refused", StringComparison.Ordinal));
        await AssertHoldsForAsync(WitnessFixture.LeaseDuration * 2, "node 2 quorate and node 1 not", () =>
            Recorders[1].Current?.Quorate == true && Recorders[0].Current?.Quorate != true);

        await AssertNoSplitBrainAsync();
    }

    [RootFact]
    [Trait("Depth", "system")]
    public async Task Node_that_loses_the_witness_loses_quorum_at_lease_expiry_before_its_peer_gains_it()
    {
        await StartWithWitnessAsync();
        Cluster.Network.Partition([1], [2]);
        await WaitForQuorumAsync(quorate: [1], inquorate: [2]);

        Cluster.Network.BlockTraffic(1, WitnessFixture.HostNumber);
        await WaitForQuorumAsync(quorate: [2], inquorate: [1], TakeoverTimeout);

        Assert.Contains(Node(1).Daemon.LogLines, line => line.Text.Contains("expired without renewal", StringComparison.Ordinal));
        await AssertNoSplitBrainAsync();
    }

    [Trait("Depth", "system")]
    [RootFact]
    public async Task With_the_witness_down_both_nodes_keep_quorum_until_they_are_partitioned()
    {
        await StartWithWitnessAsync();

        Witness.Process.Kill();
        await Eventually.HoldsAsync("nodes without the witness's vote, but quorate", TakeoverTimeout, () =>
            Recorders.All(recorder => recorder.Current is { Quorate: true, Votes: 2 }));
        await AssertHoldsForAsync(
            WitnessFixture.LeaseDuration, "both quorate", () => Recorders.All(recorder => recorder.Current?.Quorate == true));
        Cluster.Network.Partition([1], [2]);
        await WaitForQuorumAsync(quorate: [], inquorate: [1, 2]);

        Witness.Start();
        await WaitForQuorumAsync(quorate: [1], inquorate: [2], TakeoverTimeout);
        await AssertNoSplitBrainAsync();
    }

    [Trait("Depth", "system")]
    [RootFact]
    public async Task Restarted_witness_with_saved_state_keeps_granting_to_the_same_partition()
    {
        await StartWithWitnessAsync();
        Cluster.Network.Partition([1], [2]);
        await WaitForQuorumAsync(quorate: [1], inquorate: [2]);
        var before = (await GetQuorumStateAsync(1)).Witness.Epoch;

        Witness.Process.Kill();
        await Witness.Process.WaitForExitAsync(SettleTimeout);
        Witness.Start();
        await AssertHoldsForAsync(WitnessFixture.LeaseDuration * 2, "node 1 quorate and node 2 not", () =>
            Recorders[0].Current?.Quorate == true && Recorders[1].Current?.Quorate == false);

        Assert.Equal(before, (await GetQuorumStateAsync(1)).Witness.Epoch);
        await AssertNoSplitBrainAsync();
    }

    [Trait("Depth", "system")]
    [RootFact]
    public async Task Last_man_standing_gives_all_witness_votes_to_one_half_of_an_even_split()
    {
        await StartWithWitnessAsync(nodes: 4, "lms", LastManStandingVotes);

        Cluster.Network.Partition([1, 2], [3, 4]);
        await WaitForQuorumAsync(quorate: [1, 2], inquorate: [3, 4], TakeoverTimeout);

        AssertQuorumStatus(2, QuorateExitCode, missing: ["n3", "n4"]);
        AssertQuorumStatus(3, NotQuorateExitCode, missing: ["n1", "n2"]);
        Assert.True((await GetQuorumStateAsync(1)).Witness is { Granted: true, Algorithm: "lms", Votes: 3 });
        Assert.True((await GetQuorumStateAsync(4)).Witness is { Granted: false, Connected: true });
        Cluster.Network.Heal();
        await WaitForQuorumAsync(quorate: [1, 2, 3, 4], inquorate: [], TakeoverTimeout);
        await AssertNoSplitBrainAsync();
    }

    [Trait("Depth", "system")]
    [RootFact]
    public async Task Last_man_standing_stays_with_the_larger_partition_until_its_last_node_dies()
    {
        await StartWithWitnessAsync(nodes: 4, "lms", LastManStandingVotes);

        Cluster.Network.Partition([1], [2, 3, 4]);
        await WaitForQuorumAsync(quorate: [2, 3, 4], inquorate: [1], TakeoverTimeout);
        AssertQuorumStatus(1, NotQuorateExitCode, missing: ["n2", "n3", "n4"]);

        Node(3).Daemon.Kill();
        Node(4).Daemon.Kill();
        await Eventually.HoldsAsync(
            "node 2 quorate alone", TakeoverTimeout, () => Recorders[1].Current is { Quorate: true, View.Members.Count: 1 });
        Assert.False(Recorders[0].Current?.Quorate);

        Node(2).Daemon.Kill();
        await Eventually.HoldsAsync("node 1 gains quorum after having been isolated throughout", TakeoverTimeout, () =>
            Recorders[0].Current is { Quorate: true, View.Members.Count: 1 });
        await AssertNoSplitBrainAsync();
    }

    [RootFact]
    public async Task Node_with_another_nodes_certificate_refuses_to_start()
    {
        Prepare(new NamespaceClusterOptions { NodeCount = 2, ExternalHostCount = 1, Quorum = WitnessFixture.QuorumYaml });
        using var witness = new WitnessFixture(Cluster);
        Node(1).ConfigurationPath = Node(2).ConfigurationPath;

        Node(1).Start();

        Assert.Equal(78, await Node(1).Daemon.WaitForExitAsync(SettleTimeout));
        Assert.Contains("membership://e2e/node/n1", Node(1).Daemon.Log, StringComparison.Ordinal);
    }

    /// <summary>
    /// Powers off one node and asserts that the survivor regains quorum quickly. The cables go down first, because a host without power
    /// closes no connections.
    /// </summary>
    private async Task AssertFastTakeoverAfterPowerLossAsync(int dead, int survivor)
    {
        await StartWithWitnessAsync(resource: $"{{ name: web-ip, type: ip, address: {VirtualIp}/24, prefer: [n{dead}] }}");
        await Eventually.HoldsAsync($"the address on node {dead}", SettleTimeout, () => Cluster.Network.HasAddress(dead, VirtualIp));
        var from = Stopwatch.GetTimestamp();
        Cluster.Network.PowerOff(dead);
        await Eventually.HoldsAsync($"node {survivor} quorate alone", SettleTimeout, () =>
            Recorders[survivor - 1].Current is { Quorate: true, View.Members.Count: 1 });

        var alone = Recorders[survivor - 1].Entries.Where(entry => entry.State?.View.Members.Count == 1 && entry.Time >= from).ToArray();
        // Not null, because of the filter above.
        var wait = TimeSpan.FromMicroseconds((alone.First(entry => entry.State!.Quorate).Time - alone[0].Time) / 1000.0);
        Output.WriteLine(
            $"quorate {(alone.First(entry => entry.State!.Quorate).Time - from) / 1e6:0} ms after the power loss, "
            + $"{wait.TotalMilliseconds:0} ms after the view");
        Assert.True(wait < WitnessFixture.SettleTime, $"the node waited {wait} for the witness");
        await Eventually.HoldsAsync(
            $"the address on node {survivor}", SettleTimeout, () => Cluster.Network.HasAddress(survivor, VirtualIp));
        Output.WriteLine($"the virtual IP moved {Stopwatch.GetElapsedTime(from).TotalMilliseconds:0} ms after the power loss");
        await AssertNoSplitBrainAsync();
    }

    /// <inheritdoc/>
    protected override void BeforeClusterDisposal()
    {
        foreach (var witness in _witnesses)
        {
            Output.WriteLine(witness.Log);
            witness.Dispose();
        }
    }

    private async Task StartWithWitnessAsync(int nodes = 2, string algorithm = "ffsplit", ulong votes = 3, string? resource = null)
    {
        Prepare(new NamespaceClusterOptions
        {
            NodeCount = nodes,
            ExternalHostCount = 1,
            Quorum = WitnessFixture.FormatQuorumYaml(algorithm),
            ExtraConfiguration = resource is null ? "" : $"resources:\n  - {resource}\n",
        });
        _witnesses.Add(new WitnessFixture(Cluster));
        Witness.Start();
        StartRecording();
        foreach (var node in Cluster.Nodes) node.Start();
        await Eventually.HoldsAsync(
            $"{nodes} nodes quorate with the witness's votes", FirstGrantTimeout,
            () => Recorders.All(recorder => recorder.Current is { Quorate: true } state && state.Votes == votes),
            () => string.Join("; ", Recorders.Select(recorder => recorder.Current?.Reason)));
    }

    private async Task<V1.Quorum> GetQuorumStateAsync(int node) =>
        (await Node(node).Api.Quorum.GetQuorumAsync(new GetQuorumRequest())).Quorum;

    private static async Task AssertHoldsForAsync(TimeSpan time, string what, Func<bool> condition)
    {
        var from = Stopwatch.GetTimestamp();
        while (Stopwatch.GetElapsedTime(from) < time)
        {
            Assert.True(condition(), $"no longer true: {what}");
            await Task.Delay(PollInterval);
        }
    }
}

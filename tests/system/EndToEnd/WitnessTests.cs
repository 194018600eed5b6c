using System.Diagnostics;
using Membership.Namespaces;
using Membership.V1;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>Tests two or four real daemons with a witness on a third site. At most one partition may keep quorum through partitions, crashes and restarts.</summary>
public partial class WitnessTests(ITestOutputHelper output) : QuorumTest(output)
{
    /// <summary>The timeout for the first grant. A witness without saved state waits for one lease plus one settle time, and then needs a node's request.</summary>
    private static readonly TimeSpan FirstGrantLimit = TimeSpan.FromSeconds(25);

    /// <summary>The timeout for the witness's votes to move to another partition, which must wait for the full lease plus the settle time.</summary>
    private static readonly TimeSpan TakeOverLimit = TimeSpan.FromSeconds(25);

    /// <summary>The total votes with algorithm lms (last man standing): four nodes, plus three for the witness.</summary>
    private const ulong LastManVotes = 7;

    private const string Address = "10.98.0.100";

    private static readonly TimeSpan Look = TimeSpan.FromMilliseconds(100);

    /// <summary>Holds at most one witness, which is stopped before the cluster's network is removed.</summary>
    private readonly List<WitnessFixture> _witnesses = [];

    private WitnessFixture Witness => _witnesses[0];

    [RootFact]
    public async Task When_the_nodes_lose_each_other_exactly_one_goes_on_and_they_join_again()
    {
        await StartWithWitnessAsync();

        Cluster.Network.Split([1], [2]);
        await SettledAsync(quorate: [1], stopped: [2]);

        Says(1, Quorate, missing: ["n2"]);
        Says(2, NotQuorate, missing: ["n1"]);
        Assert.True((await VerdictAsync(1)).Witness is { Granted: true, Connected: true, Epoch: > 0, LeaseMs: > 0 });
        Assert.True((await VerdictAsync(2)).Witness is { Granted: false, Connected: true });
        Cluster.Network.Heal();
        await SettledAsync(quorate: [1, 2], stopped: []);
        await NeverTwoSidesAsync();
    }

    [Trait("Depth", "system")]
    [RootFact]
    public async Task A_node_whose_partner_crashed_goes_on_at_once()
    {
        await StartWithWitnessAsync();

        Node(1).Daemon.Kill();
        await Eventually.HoldsAsync("node 2 quorate alone", SettleLimit, () => Recorders[1].Current is { Quorate: true, View.Members.Count: 1 });

        Says(2, Quorate, missing: ["n1"]);
        await NeverTwoSidesAsync();
    }

    [Trait("Depth", "system")]
    [RootFact]
    public Task A_node_whose_partner_lost_its_power_has_quorum_without_waiting_for_a_view_to_settle() => PowerOffAsync(dead: 1, survivor: 2);

    [Trait("Depth", "system")]
    [RootFact]
    public Task A_tie_breaker_whose_partner_lost_its_power_has_quorum_at_once() => PowerOffAsync(dead: 2, survivor: 1);

    [Trait("Depth", "system")]
    [RootFact]
    public async Task A_tie_breaker_that_was_started_anew_and_is_alone_does_not_take_the_votes_from_the_other()
    {
        await StartWithWitnessAsync();
        Node(1).Daemon.Kill();
        await Eventually.HoldsAsync("node 2 quorate alone", SettleLimit, () => Recorders[1].Current is { Quorate: true, View.Members.Count: 1 });

        Cluster.Network.Split([1], [2]);
        await Node(1).Daemon.ExitAsync(SettleLimit);
        Node(1).Start();
        await Eventually.HoldsAsync("the witness's refusal at node 1", FirstGrantLimit, () => Node(1).Daemon.Log.Contains("refused", StringComparison.Ordinal));
        await HoldsForAsync(WitnessFixture.Lease * 2, "node 2 quorate and node 1 not", () => Recorders[1].Current?.Quorate == true && Recorders[0].Current?.Quorate != true);

        await NeverTwoSidesAsync();
    }

    [RootFact]
    public async Task Whoever_loses_the_witness_stops_at_the_end_of_the_lease_and_only_then_the_other_begins()
    {
        await StartWithWitnessAsync();
        Cluster.Network.Split([1], [2]);
        await SettledAsync(quorate: [1], stopped: [2]);

        Cluster.Network.Separate(1, WitnessFixture.Host);
        await SettledAsync(quorate: [2], stopped: [1], TakeOverLimit);

        Assert.Contains(Node(1).Daemon.Lines, line => line.Text.Contains("expired without renewal", StringComparison.Ordinal));
        await NeverTwoSidesAsync();
    }

    [Trait("Depth", "system")]
    [RootFact]
    public async Task Without_the_witness_both_go_on_while_they_have_each_other_and_stop_when_they_have_not()
    {
        await StartWithWitnessAsync();

        Witness.Process.Kill();
        await Eventually.HoldsAsync("nodes without the witness's vote, but quorate", TakeOverLimit, () => Recorders.All(recorder => recorder.Current is { Quorate: true, Votes: 2 }));
        await HoldsForAsync(WitnessFixture.Lease, "both quorate", () => Recorders.All(recorder => recorder.Current?.Quorate == true));
        Cluster.Network.Split([1], [2]);
        await SettledAsync(quorate: [], stopped: [1, 2]);

        Witness.Start();
        await SettledAsync(quorate: [1], stopped: [2], TakeOverLimit);
        await NeverTwoSidesAsync();
    }

    [Trait("Depth", "system")]
    [RootFact]
    public async Task A_witness_that_was_started_anew_with_its_disk_goes_on_with_whom_it_had_before()
    {
        await StartWithWitnessAsync();
        Cluster.Network.Split([1], [2]);
        await SettledAsync(quorate: [1], stopped: [2]);
        var before = (await VerdictAsync(1)).Witness.Epoch;

        Witness.Process.Kill();
        await Witness.Process.ExitAsync(SettleLimit);
        Witness.Start();
        await HoldsForAsync(WitnessFixture.Lease * 2, "node 1 quorate and node 2 not", () => Recorders[0].Current?.Quorate == true && Recorders[1].Current?.Quorate == false);

        Assert.Equal(before, (await VerdictAsync(1)).Witness.Epoch);
        await NeverTwoSidesAsync();
    }

    [Trait("Depth", "system")]
    [RootFact]
    public async Task Of_two_halves_of_four_nodes_last_man_standing_gives_all_its_votes_to_one_and_nothing_to_the_other()
    {
        await StartWithWitnessAsync(nodes: 4, "lms", LastManVotes);

        Cluster.Network.Split([1, 2], [3, 4]);
        await SettledAsync(quorate: [1, 2], stopped: [3, 4], TakeOverLimit);

        Says(2, Quorate, missing: ["n3", "n4"]);
        Says(3, NotQuorate, missing: ["n1", "n2"]);
        Assert.True((await VerdictAsync(1)).Witness is { Granted: true, Algorithm: "lms", Votes: 3 });
        Assert.True((await VerdictAsync(4)).Witness is { Granted: false, Connected: true });
        Cluster.Network.Heal();
        await SettledAsync(quorate: [1, 2, 3, 4], stopped: [], TakeOverLimit);
        await NeverTwoSidesAsync();
    }

    [Trait("Depth", "system")]
    [RootFact]
    public async Task Of_three_and_one_last_man_standing_prefers_the_three_and_goes_on_with_the_last_of_them_and_then_with_the_one()
    {
        await StartWithWitnessAsync(nodes: 4, "lms", LastManVotes);

        Cluster.Network.Split([1], [2, 3, 4]);
        await SettledAsync(quorate: [2, 3, 4], stopped: [1], TakeOverLimit);
        Says(1, NotQuorate, missing: ["n2", "n3", "n4"]);

        Node(3).Daemon.Kill();
        Node(4).Daemon.Kill();
        await Eventually.HoldsAsync("node 2 quorate alone", TakeOverLimit, () => Recorders[1].Current is { Quorate: true, View.Members.Count: 1 });
        Assert.False(Recorders[0].Current?.Quorate);

        Node(2).Daemon.Kill();
        await Eventually.HoldsAsync("node 1 gains quorum after having been isolated throughout", TakeOverLimit, () => Recorders[0].Current is { Quorate: true, View.Members.Count: 1 });
        await NeverTwoSidesAsync();
    }

    [RootFact]
    public async Task A_node_with_the_certificate_of_another_does_not_start()
    {
        Prepare(new ClusterPlan { Nodes = 2, Strangers = 1, Quorum = WitnessFixture.Quorum });
        using var witness = new WitnessFixture(Cluster);
        Node(1).ConfigurationPath = Node(2).ConfigurationPath;

        Node(1).Start();

        Assert.Equal(78, await Node(1).Daemon.ExitAsync(SettleLimit));
        Assert.Contains("membership://e2e/node/n1", Node(1).Daemon.Log, StringComparison.Ordinal);
    }

    /// <summary>Powers off one node and asserts that the survivor regains quorum quickly. The cables go down first, because a host without power closes no connections.</summary>
    private async Task PowerOffAsync(int dead, int survivor)
    {
        await StartWithWitnessAsync(resource: $"{{ name: web-ip, type: ip, address: {Address}/24, prefer: [n{dead}] }}");
        await Eventually.HoldsAsync($"the address on node {dead}", SettleLimit, () => Cluster.Network.HasAddress(dead, Address));
        var from = Stopwatch.GetTimestamp();
        Cluster.Network.PowerOff(dead);
        await Eventually.HoldsAsync($"node {survivor} quorate alone", SettleLimit, () => Recorders[survivor - 1].Current is { Quorate: true, View.Members.Count: 1 });

        var alone = Recorders[survivor - 1].Entries.Where(entry => entry.Verdict?.View.Members.Count == 1 && entry.Time >= from).ToArray();
        var wait = TimeSpan.FromMicroseconds((alone.First(entry => entry.Verdict!.Quorate).Time - alone[0].Time) / 1000.0); // Not null, because of the filter above.
        Output.WriteLine($"quorate {(alone.First(entry => entry.Verdict!.Quorate).Time - from) / 1e6:0} ms after the power loss, {wait.TotalMilliseconds:0} ms after the view");
        Assert.True(wait < WitnessFixture.SettleTime, $"the node waited {wait} for the witness");
        await Eventually.HoldsAsync($"the address on node {survivor}", SettleLimit, () => Cluster.Network.HasAddress(survivor, Address));
        Output.WriteLine($"the virtual IP moved {Stopwatch.GetElapsedTime(from).TotalMilliseconds:0} ms after the power loss");
        await NeverTwoSidesAsync();
    }

    /// <inheritdoc/>
    protected override void BeforeCluster()
    {
        foreach (var witness in _witnesses)
        {
            Output.WriteLine(witness.Log);
            witness.Dispose();
        }
    }

    private async Task StartWithWitnessAsync(int nodes = 2, string algorithm = "ffsplit", ulong votes = 3, string? resource = null)
    {
        Prepare(new ClusterPlan { Nodes = nodes, Strangers = 1, Quorum = WitnessFixture.QuorumBy(algorithm), MoreConfiguration = resource is null ? "" : $"resources:\n  - {resource}\n" });
        _witnesses.Add(new WitnessFixture(Cluster));
        Witness.Start();
        Record();
        foreach (var node in Cluster.Nodes) node.Start();
        await Eventually.HoldsAsync($"{nodes} nodes quorate with the witness's votes", FirstGrantLimit, () => Recorders.All(recorder => recorder.Current is { Quorate: true } verdict && verdict.Votes == votes),
            () => string.Join("; ", Recorders.Select(recorder => recorder.Current?.Reason)));
    }

    private async Task<V1.Quorum> VerdictAsync(int node) => (await Node(node).Api.Quorum.GetQuorumAsync(new GetQuorumRequest())).Quorum;

    private static async Task HoldsForAsync(TimeSpan time, string what, Func<bool> condition)
    {
        var from = Stopwatch.GetTimestamp();
        while (Stopwatch.GetElapsedTime(from) < time)
        {
            Assert.True(condition(), $"no longer true: {what}");
            await Task.Delay(Look);
        }
    }
}

using System.Diagnostics;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>Tests quorum under network partitions. At most one partition may have quorum, and each must report its state and the missing nodes.</summary>
public class SplitTests(ITestOutputHelper output) : QuorumTest(output)
{
    /// <summary>The timeout for starting five daemons at once, which is slow on a busy host.</summary>
    private static readonly TimeSpan StartLimit = TimeSpan.FromSeconds(45);

    private static readonly TimeSpan CutStep = TimeSpan.FromMilliseconds(100);

    /// <summary>Detects a hang. The system tests start five daemons up to twelve times in one test.</summary>
    private const int CutsLimitMilliseconds = 600_000;

    /// <summary>The step between tested partition times: 1 in the system tests, otherwise 10. The simulator suite start-split always covers all of them, in virtual time.</summary>
    private static readonly int CutEvery = Environment.GetEnvironmentVariable("MEMBERSHIP_TEST_DEPTH") == "system" ? 1 : 10;

    [RootFact]
    public async Task Three_of_five_go_on_and_two_stop()
    {
        await StartAsync(new ClusterPlan { Nodes = 5 });
        Record();

        Cluster.Network.Split([1, 2, 3], [4, 5]);
        await SettledAsync(quorate: [1, 2, 3], stopped: [4, 5]);

        Says(1, Quorate, missing: ["n4", "n5"]);
        Says(4, NotQuorate, missing: ["n1", "n2", "n3"]);
        Cluster.Network.Heal();
        await SettledAsync(quorate: [1, 2, 3, 4, 5], stopped: []);
        await NeverTwoSidesAsync();
    }

    [Trait("Depth", "system")]
    [RootFact]
    public async Task Of_two_halves_without_tie_breaker_none_goes_on()
    {
        await StartAsync(new ClusterPlan { Nodes = 4 });
        Record();

        Cluster.Network.Split([1, 2], [3, 4]);
        await SettledAsync(quorate: [], stopped: [1, 2, 3, 4]);

        Says(1, NotQuorate, missing: ["n3", "n4"]);
        Says(4, NotQuorate, missing: ["n1", "n2"]);
        await NeverTwoSidesAsync();
    }

    [Trait("Depth", "system")]
    [RootFact]
    public async Task Of_two_halves_with_tie_breaker_the_one_with_the_lowest_node_goes_on()
    {
        await StartAsync(new ClusterPlan { Nodes = 4, Quorum = "{ mode: majority, tie_breaker: lowest }" });
        await SettledBeforeAsync(4);
        Record();

        Cluster.Network.Split([1, 3], [2, 4]);
        await SettledAsync(quorate: [1, 3], stopped: [2, 4]);

        Says(3, Quorate, missing: ["n2", "n4"]);
        Says(2, NotQuorate, missing: ["n1", "n3"]);
        await NeverTwoSidesAsync();
    }

    [Trait("Depth", "system")]
    [RootFact]
    public async Task Of_three_parts_of_five_only_one_with_a_majority_goes_on()
    {
        await StartAsync(new ClusterPlan { Nodes = 5 });
        Record();

        Cluster.Network.Split([1, 2], [3, 4], [5]);
        await SettledAsync(quorate: [], stopped: [1, 2, 3, 4, 5]);
        Says(1, NotQuorate, missing: ["n3", "n4", "n5"]);
        Says(3, NotQuorate, missing: ["n1", "n2", "n5"]);
        Says(5, NotQuorate, missing: ["n1", "n2", "n3", "n4"]);
        Cluster.Network.Heal();
        await SettledAsync(quorate: [1, 2, 3, 4, 5], stopped: []);

        Cluster.Network.Split([1], [3], [2, 4, 5]);
        await SettledAsync(quorate: [2, 4, 5], stopped: [1, 3]);
        Says(5, Quorate, missing: ["n1", "n3"]);
        await NeverTwoSidesAsync();
    }

    [Trait("Depth", "system")]
    [RootFact]
    public async Task Two_nodes_without_a_witness_both_stop_when_they_lose_each_other()
    {
        await StartAsync(new ClusterPlan { Nodes = 2 });
        Record();

        Cluster.Network.Split([1], [2]);
        await SettledAsync(quorate: [], stopped: [1, 2]);

        Says(1, NotQuorate, missing: ["n2"]);
        Says(2, NotQuorate, missing: ["n1"]);
        await NeverTwoSidesAsync();
    }

    [RootFact]
    public async Task Mode_two_node_makes_two_sides_as_its_configuration_says_and_the_recording_shows_them()
    {
        await StartAsync(new ClusterPlan { Nodes = 2, Quorum = "{ mode: two-node }" });
        await SettledBeforeAsync(2);
        Record();

        Cluster.Network.Split([1], [2]);
        await Eventually.HoldsAsync("both quorate alone", SettleLimit, () => Recorders.All(recorder => recorder.Current is { Quorate: true, View.Members.Count: 1 }));

        var told = await Assert.ThrowsAsync<Xunit.Sdk.XunitException>(NeverTwoSidesAsync);

        Assert.Matches("^two partitions were quorate for [0-9.]+ ms: node (?<one>[12]) in \\S+ of \\k<one>/\\S+ \\(.+\\) from [0-9]+ and node (?!\\k<one>)(?<other>[12]) in \\S+ of \\k<other>/\\S+ \\(.+\\) from [0-9]+$", told.Message);
    }

    [RootFact(Timeout = CutsLimitMilliseconds)]
    public Task A_cut_in_the_first_second_of_a_start_never_makes_two_sides() => CutsDuringStartAsync(0, 10);

    [Trait("Depth", "system")]
    [RootFact(Timeout = CutsLimitMilliseconds)]
    public Task A_cut_in_the_second_second_of_a_start_never_makes_two_sides() => CutsDuringStartAsync(10, 20);

    [Trait("Depth", "system")]
    [RootFact(Timeout = CutsLimitMilliseconds)]
    public Task A_cut_in_the_third_second_of_a_start_never_makes_two_sides() => CutsDuringStartAsync(20, 31);

    /// <summary>
    /// Restarts all five daemons of a previously quorate cluster, and partitions them 3|2 at a multiple of 100 ms after the start. Only the three
    /// nodes may gain quorum, and there must be no split brain. (At the very first start, no node has quorum until all nodes have met.)
    /// </summary>
    private async Task CutsDuringStartAsync(int first, int end)
    {
        await StartAsync(new ClusterPlan { Nodes = 5 });
        Record();
        await SettledAsync(quorate: [1, 2, 3, 4, 5], stopped: []);
        await KillAllAsync();
        for (var cut = first; cut < end; cut += CutEvery)
        {
            var started = Stopwatch.GetTimestamp();
            foreach (var node in Cluster.Nodes) node.Start();
            var rest = (CutStep * cut) - Stopwatch.GetElapsedTime(started);
            if (rest > TimeSpan.Zero) await Task.Delay(rest);
            Cluster.Network.Split([1, 2, 3], [4, 5]);
            Output.WriteLine($"the partition scheduled for {cut * 100} ms after the start took effect after at most {Stopwatch.GetElapsedTime(started).TotalMilliseconds:0} ms");
            await SettledAsync(quorate: [1, 2, 3], stopped: [4, 5], StartLimit);

            await KillAllAsync();
            Cluster.Network.Heal();
        }

        await NeverTwoSidesAsync();
    }

    private async Task KillAllAsync()
    {
        foreach (var node in Cluster.Nodes) node.Daemon.Kill();
        foreach (var node in Cluster.Nodes) await node.Daemon.ExitAsync(SettleLimit);
        await Eventually.HoldsAsync("all killed daemons are recorded as unreachable", SettleLimit, () => Recorders.All(recorder => recorder.Current is null));
    }
}

using Membership.EndToEnd.Diagnosis;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>Tests exclusive resources on hosts that the cluster fences and powers on again through their fence devices.</summary>
public sealed class FencingTests(ITestOutputHelper output)
{
    private const int MillisecondsPerMinute = 60_000;

    [Trait("Depth", "system")]
    [LabFact(Timeout = 10 * MillisecondsPerMinute)]
    public async Task In_a_partitioned_two_node_cluster_one_node_survives_and_the_fenced_node_rejoins()
    {
        await using var pair = await FencedCluster.StartAsync(FencedCluster.TwoNodes, output.WriteLine);
        var startCount = pair.CountStarts("db");
        await AssertFailoverAsync(pair, "disk", "the link between the two nodes failed", _ =>
            Task.Run(() => pair.Hosts.SilencePath("n1", "n2")));
        await Eventually.HoldsAsync("n2 is powered on again", FencedCluster.WaitTimeout, () =>
            pair.FenceDevices.GetRequests(FencedCluster.PduAddress).Contains("on 2"));
        pair.Hosts.Heal();
        await pair.WaitUntilHealthyAsync();
        Assert.Equal(startCount, pair.CountStarts("db"));   // The node that ran db kept running it.
        Assert.DoesNotContain("off 1", pair.FenceDevices.GetRequests(FencedCluster.PduAddress));
        pair.AssertNoSecondOwner();
    }

    [Trait("Depth", "system")]
    [LabFact(Timeout = 4 * MillisecondsPerMinute)]
    public async Task Exclusive_resource_of_three_nodes_fails_over_once_its_node_is_fenced()
    {
        await using var cluster = await FencedCluster.StartAsync(FencedCluster.ThreeNodes, output.WriteLine);

        await AssertFailoverAsync(cluster, "db", "its host lost power", machine => CrashAsync(cluster, machine));
        await cluster.WaitUntilHealthyAsync();

        await AssertFailoverAsync(cluster, "db", "its node was isolated", machine => IsolateAsync(cluster, machine));
        await cluster.WaitUntilHealthyAsync();

        await AssertFailoverAsync(cluster, "disk", "it failed to stop on its node", machine =>
            RunAsync(cluster, machine, $"touch /run/busy; mbr node standby {machine} --wait 0"));
        await cluster.WaitUntilHealthyAsync();
        cluster.AssertNoSecondOwner();
    }

    /// <summary>
    /// Tests a two-node cluster. The PDU still reports power for a host that has died, so each node waits for its turn to fence.
    /// </summary>
    [Trait("Depth", "system")]
    [LabFact(Timeout = 4 * MillisecondsPerMinute)]
    public async Task Exclusive_resource_of_two_nodes_fails_over_once_its_node_is_fenced_or_confirmed_down()
    {
        await using var pair = await FencedCluster.StartAsync(FencedCluster.TwoNodes, output.WriteLine);
        await AssertFailoverAsync(
            pair, "db", $"its host lost power, in a two-node cluster with a fencing delay of {FencedCluster.FencingDelay.TotalSeconds} s",
            machine => CrashAsync(pair, machine));
        await pair.WaitUntilHealthyAsync();

        await TestHostAndFenceDeviceFailureAsync(pair);
        await pair.WaitUntilHealthyAsync();
        pair.AssertNoSecondOwner();
    }

    /// <summary>Tests a host whose fence device fails together with it, as a BMC does when the host loses power.</summary>
    private async Task TestHostAndFenceDeviceFailureAsync(FencedCluster cluster)
    {
        var lost = cluster.OwnerOf("db");
        var other = cluster.Hosts.Names.First(name => name != lost);
        cluster.FenceDevices.SetBehavior(FencedCluster.PduAddress, $"dead.{lost[1..]}");
        await AssertFailoverAsync(
            cluster, "db", "its host and fence device failed, and an operator confirmed that it is down", async machine =>
            {
                cluster.Hosts.Crash(machine);
                var problem = await cluster.WaitForProblemAsync(other, "db", machine, "do not answer");
                Assert.Equal($"mbr node confirm-down {machine}", problem.Command);
                await RunAsync(cluster, other, problem.Command);
            });
        cluster.FenceDevices.ClearBehavior(FencedCluster.PduAddress, $"dead.{lost[1..]}");
        cluster.Hosts.PowerOn(lost);
        // Otherwise its fence devices are reported as a problem until their next check.
        await RunAsync(cluster, other, $"mbr fence test {lost}");
    }

    [Trait("Depth", "system")]
    [LabFact(Timeout = 10 * MillisecondsPerMinute)]
    public async Task Fence_device_that_falsely_reports_success_never_causes_a_second_owner()
    {
        await using var cluster = await FencedCluster.StartAsync(FencedCluster.ThreeNodes, output.WriteLine);
        var (isolated, startCount) = (cluster.OwnerOf("db"), cluster.CountStarts("db"));
        var other = cluster.Hosts.Names.First(name => name != isolated);
        cluster.FenceDevices.SetBehavior(FencedCluster.PduAddress, "lies");
        await IsolateAsync(cluster, isolated);
        await cluster.WaitForProblemAsync(other, "db", "is blocked", isolated, "3 times within an hour");
        Assert.Equal(3, cluster.FenceDevices.GetRequests(FencedCluster.PduAddress).Count(line => line == $"off {isolated[1..]}"));
        Assert.Equal(startCount, cluster.CountStarts("db"));

        cluster.Hosts.PlugCable(isolated);
        await cluster.WaitForStartAsync("db", startCount);
        cluster.AssertNoSecondOwner();
    }

    [Trait("Depth", "system")]
    [LabFact(Timeout = 10 * MillisecondsPerMinute)]
    public async Task Slow_or_partly_unreachable_fence_devices_never_cause_a_second_owner()
    {
        await using var cluster = await FencedCluster.StartAsync(FencedCluster.ThreeNodes, output.WriteLine);
        cluster.FenceDevices.SetBehavior(FencedCluster.PduAddress, "slow", "2 off");
        await AssertFailoverAsync(
            cluster, "db", "its node was isolated and the fence device took 2 s", machine => IsolateAsync(cluster, machine));
        cluster.FenceDevices.ClearBehavior(FencedCluster.PduAddress, "slow");
        await cluster.WaitUntilHealthyAsync();

        // The fence device of one of n3's two power supplies is unreachable, so n3 keeps running while it is isolated.
        await RunAsync(cluster, "n1", "mbr resource move db n3");
        await Eventually.HoldsAsync("db has logged its start on n3", () => cluster.OwnerOf("db") == "n3");
        cluster.FenceDevices.SetBehavior(FencedCluster.SecondPduAddress, "dead");
        await AssertFailoverAsync(cluster, "db", "the second PDU was repaired", async machine =>
        {
            var startCount = cluster.CountStarts("db");
            await IsolateAsync(cluster, machine);
            await cluster.WaitForProblemAsync("n1", "db", "is blocked", FencedCluster.SecondPduAddress);
            Assert.Equal(startCount, cluster.CountStarts("db"));
            cluster.FenceDevices.ClearBehavior(FencedCluster.SecondPduAddress, "dead");
        });
        await cluster.WaitUntilHealthyAsync();
        cluster.AssertNoSecondOwner();
    }

    /// <summary>Injects a fault on the node that runs a service, and asserts that the service starts on another node.</summary>
    private async Task AssertFailoverAsync(FencedCluster cluster, string service, string faultDescription, Func<string, Task> injectFault)
    {
        var (lost, startCount, at) = (cluster.OwnerOf(service), cluster.CountStarts(service), DateTime.UtcNow);
        await injectFault(lost);
        var next = await cluster.WaitForStartAsync(service, startCount);
        output.WriteLine($"{service} started on {next.Machine} {(next.At - at).TotalSeconds:0.00} s after {faultDescription} ({lost})");
        Assert.NotEqual(lost, next.Machine);
    }

    private static Task CrashAsync(FencedCluster cluster, string machine) => Task.Run(() => cluster.Hosts.Crash(machine));

    private static Task IsolateAsync(FencedCluster cluster, string machine) =>
        Task.Run(() => cluster.Hosts.PullCable(machine));

    private static Task RunAsync(FencedCluster cluster, string machine, string line) =>
        Task.Run(() => cluster.Hosts.Run(machine, line));
}

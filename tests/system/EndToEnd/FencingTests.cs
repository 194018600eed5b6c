using Membership.EndToEnd.Diagnosis;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>Tests exclusive resources on hosts that the cluster fences and powers on again through their fence devices.</summary>
public sealed class FencingTests(ITestOutputHelper output)
{
    internal const string Tools = "perl python3 nsenter unshare setsid systemctl";
    private const int Minute = 60_000;

    [RootFact(Tools, Timeout = 4 * Minute)]
    public Task What_runs_only_once_goes_on_elsewhere_when_its_machine_is_certainly_off() => Task.WhenAll(ThreeAsync(), PairAsync());

    [Trait("Depth", "system")]
    [RootFact(Tools, Timeout = 10 * Minute)]
    public Task Devices_that_lie_are_late_or_half_dead_make_no_second_owner() => Task.WhenAll(LiesAsync(), HalfDeadAsync());

    [Trait("Depth", "system")]
    [RootFact(Tools, Timeout = 10 * Minute)]
    public async Task Of_a_pair_that_is_cut_one_goes_on_and_the_other_is_back_afterwards()
    {
        await using var pair = await FencedCluster.StartAsync(FencedCluster.Pair, output.WriteLine);
        var runs = pair.CountOf("db");
        await MovesAsync(pair, "disk", "the link between the two nodes failed", _ => TypeAsync(pair, BootedMachines.Switch, $"{WaysOfPair.Isolate} on; done"));
        await Eventually.HoldsAsync("n2 is powered on again", FencedCluster.Limit, () => pair.Power.Asked(FencedCluster.Strip).Contains("on 2"));
        await TypeAsync(pair, BootedMachines.Switch, $"{WaysOfPair.Isolate} off; done");
        await pair.IsWellAsync();
        Assert.Equal(runs, pair.CountOf("db"));   // The node that ran db kept running it.
        Assert.DoesNotContain("off 1", pair.Power.Asked(FencedCluster.Strip));
        pair.AssertNeverTwo();
    }

    private async Task ThreeAsync()
    {
        await using var cluster = await FencedCluster.StartAsync(FencedCluster.Three, output.WriteLine);
        var machines = cluster.Machines;

        await MovesAsync(cluster, "db", "its host lost power", machines.PowerOffAsync);
        await cluster.IsWellAsync();

        await MovesAsync(cluster, "db", "its node was isolated", machine => CutAsync(cluster, machine));
        await cluster.IsWellAsync();

        await MovesAsync(cluster, "disk", "it failed to stop on its node", machine => TypeAsync(cluster, machine, $"touch /run/busy; mbr node standby {machine} --wait 0"));
        await cluster.IsWellAsync();
        cluster.AssertNeverTwo();
    }

    /// <summary>Tests a two-node cluster. The PDU still reports power for a host that has died, so each node waits for its turn to fence.</summary>
    private async Task PairAsync()
    {
        await using var pair = await FencedCluster.StartAsync(FencedCluster.Pair, output.WriteLine);
        await MovesAsync(pair, "db", $"its host lost power, in a two-node cluster with a fencing delay of {FencedCluster.PairDelay.TotalSeconds} s", pair.Machines.PowerOffAsync);
        await pair.IsWellAsync();

        await DiesWithItsDeviceAsync(pair);
        await pair.IsWellAsync();
        pair.AssertNeverTwo();
    }

    /// <summary>Tests a host whose fence device fails together with it, as a BMC does when the host loses power.</summary>
    private async Task DiesWithItsDeviceAsync(FencedCluster cluster)
    {
        var lost = cluster.OwnerOf("db");
        var other = cluster.Machines.Names.First(name => name != lost);
        cluster.Power.Behaves(FencedCluster.Strip, $"dead.{lost[1..]}");
        await MovesAsync(cluster, "db", "its host and fence device failed, and an operator confirmed that it is down", async machine =>
        {
            await cluster.Machines.PowerOffAsync(machine);
            var problem = await cluster.SaysAsync(other, "db", machine, "do not answer");
            Assert.Equal($"mbr node confirm-down {machine}", problem.Command);
            await TypeAsync(cluster, other, problem.Command);
        });
        cluster.Power.BehavesAgain(FencedCluster.Strip, $"dead.{lost[1..]}");
        await cluster.Machines.BootAsync(lost);
        await TypeAsync(cluster, other, $"mbr fence test {lost}");   // Otherwise its fence devices are reported as a problem until their next check.
    }

    /// <summary>Tests a fence device that reports success without switching off the power.</summary>
    private async Task LiesAsync()
    {
        await using var cluster = await FencedCluster.StartAsync(FencedCluster.Three, output.WriteLine);
        var (cut, runs) = (cluster.OwnerOf("db"), cluster.CountOf("db"));
        var other = cluster.Machines.Names.First(name => name != cut);
        cluster.Power.Behaves(FencedCluster.Strip, "lies");
        await CutAsync(cluster, cut);
        await cluster.SaysAsync(other, "db", "is blocked", cut, "3 times within an hour");
        Assert.Equal(3, cluster.Power.Asked(FencedCluster.Strip).Count(line => line == $"off {cut[1..]}"));
        Assert.Equal(runs, cluster.CountOf("db"));

        cluster.Machines.Network.SetCables(int.Parse(cut[1..], null), plugged: true);
        await cluster.RunsAsync("db", runs);
        cluster.AssertNeverTwo();
    }

    private async Task HalfDeadAsync()
    {
        await using var cluster = await FencedCluster.StartAsync(FencedCluster.Three, output.WriteLine);
        cluster.Power.Behaves(FencedCluster.Strip, "slow", "2 off");
        await MovesAsync(cluster, "db", "its node was isolated and the fence device took 2 s", machine => CutAsync(cluster, machine));
        cluster.Power.BehavesAgain(FencedCluster.Strip, "slow");
        await cluster.IsWellAsync();

        // The fence device of one of n3's two power supplies is unreachable, so n3 keeps running while it is isolated.
        await TypeAsync(cluster, "n1", "mbr resource move db n3");
        cluster.Power.Behaves(FencedCluster.SecondStrip, "dead");
        await MovesAsync(cluster, "db", "the second PDU was repaired", async machine =>
        {
            var runs = cluster.CountOf("db");
            await CutAsync(cluster, machine);
            await cluster.SaysAsync("n1", "db", "is blocked", FencedCluster.SecondStrip);
            Assert.Equal(runs, cluster.CountOf("db"));
            cluster.Power.BehavesAgain(FencedCluster.SecondStrip, "dead");
        });
        await cluster.IsWellAsync();
        cluster.AssertNeverTwo();
    }

    /// <summary>Injects a fault on the node that runs a service, and asserts that the service starts on another node.</summary>
    private async Task MovesAsync(FencedCluster cluster, string service, string what, Func<string, Task> happens)
    {
        var (lost, runs, at) = (cluster.OwnerOf(service), cluster.CountOf(service), DateTime.UtcNow);
        await happens(lost);
        var next = await cluster.RunsAsync(service, runs);
        output.WriteLine($"{service} started on {next.Machine} {(next.At - at).TotalSeconds:0.00} s after {what} ({lost})");
        Assert.NotEqual(lost, next.Machine);
    }

    private static Task CutAsync(FencedCluster cluster, string machine) => Task.Run(() => cluster.Machines.Network.SetCables(int.Parse(machine[1..], null), plugged: false));

    private static Task TypeAsync(FencedCluster cluster, string machine, string line) => Task.Run(() => cluster.Machines.Type(machine, line));
}

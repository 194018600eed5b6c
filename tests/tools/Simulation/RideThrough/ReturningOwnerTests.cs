using Membership.Failover;
using Membership.Simulation.Maintenance;
using Membership.Virtual;
using Xunit;
using static Membership.Simulation.Maintenance.MaintainedCluster;

namespace Membership.Simulation.RideThrough;

/// <summary>Tests that an owner that returns at about the failover time begins no second wait for leases (I99).</summary>
public sealed class ReturningOwnerTests
{
    private const long Step = Second / 100;

    /// <summary>The wait of a new view, with the simulator's default timing.</summary>
    private const long LeaseWait = 108 * Step;

    [Theory]
    [InlineData(QuorumSetup.Majority)]
    [InlineData(QuorumSetup.TieBreaker)]
    [InlineData(QuorumSetup.FiftyFiftyWitness)]
    [InlineData(QuorumSetup.LastManStandingWitness)]
    [InlineData(QuorumSetup.TwoNode)]
    public void Paused_owner_costs_no_second_wait_for_leases(QuorumSetup setup)
    {
        List<string> late = [];
        for (var pause = 60 * Step; pause <= 140 * Step; pause += 4 * Step)
        {
            var cluster = Start(setup);

            cluster.GetOwner("address").PauseHost(pause);

            var outage = MeasureOutage(cluster);
            if (outage > Math.Max(pause, LeaseWait) + (LeaseWait / 2)) late.Add($"{pause / Step}0 ms cost {outage / Step}0 ms");
        }

        Assert.True(late.Count == 0, string.Join(", ", late));
    }

    private static MaintainedCluster Start(QuorumSetup setup)
    {
        var isPair = setup == QuorumSetup.TwoNode;
        var cluster = new MaintainedCluster(setup, hasFenceDevices: false, trace: null, options => options with
        {
            Resources =
            [
                new ResourceSpec("address", "ip", "{}") { ServesBothPartitions = isPair },
                new ResourceSpec("web", "process", "{}") { With = "address", ServesBothPartitions = isPair },
            ],
            Grace = TimeSpan.FromSeconds(8),
            KeeperTiming = new KeeperDelays { MaxResponseTime = 0, MaxStartTime = 0, MaxStopTime = 0 },
        });
        cluster.StartAll();
        cluster.Wait(5 * Second);   // or the node would be held down as flapping
        cluster.World.IsFaultFree = false;
        return cluster;
    }

    /// <summary>Returns the simulated time from now to the last moment at which no node serves the group.</summary>
    private static long MeasureOutage(MaintainedCluster cluster)
    {
        var outage = 0L;
        for (var elapsed = Step; elapsed <= 4 * LeaseWait; elapsed += Step)
        {
            cluster.Wait(Step);
            if (!cluster.Hosts.Any(static host => host.ServesResource("address") && host.ServesResource("web"))) outage = elapsed;
        }

        return outage;
    }
}

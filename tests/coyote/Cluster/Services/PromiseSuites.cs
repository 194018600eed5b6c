using Membership.Failover;
using Membership.Virtual;
using static Membership.Exploration.Cluster.Services.QuorumSetups;
using static Membership.Exploration.Cluster.Services.ServiceScenario;

namespace Membership.Exploration.Cluster.Services;

/// <summary>Suites in which the token is late, so that leases depend on promises.</summary>
internal static class PromiseSuites
{
    public static IEnumerable<ClusterSuite> All =>
    [
        new ServiceSetup(Majority, PairWithWitness) { HasFenceDevices = false }.CreateSuite(
            "promise-keeps-lease", "I78: the owner keeps its lease while another node is dead, paused or congested", DisturbOtherNode),
        new ServiceSetup(QuorumSetups.All) { HasFenceDevices = false }.CreateSuite(
            "promise-and-exclusion", "I41: a view waits for the promises that an excluded owner has got, however late they arrive",
            ExcludeOwnerThatGetsPromises),
    ];

    private static void DisturbOtherNode(ServiceScenario scenario)
    {
        var (run, owner) = (scenario.Run, BootWithAddressOwner(scenario));
        var (other, delay) = (scenario.ChooseOther(owner), (3 + run.Choose(3)) * Second / 10);
        Action[] faults = [other.LosePower, () => other.PauseDaemon(4 * Second), () => DelayPathsTo(run, other, delay)];
        run.AfterEachStep = () =>
        {
            if (!owner.HoldsResource(Address)) run.Assert(false, $"I78: node {owner.Id} lost its lease in a fault of node {other.Id}");
        };
        scenario.Interleave(other, faults[run.Choose(faults.Length)]);
        ExploreThroughFault(run);
        run.AfterEachStep = null;
        run.RunNow(run.World.Network.HealAll);
    }

    private static void ExcludeOwnerThatGetsPromises(ServiceScenario scenario)
    {
        var (run, owner) = (scenario.Run, BootWithAddressOwner(scenario));
        var (filter, delay) = (run.World.Network.DropFilter, run.Choose(4) * 15 * Second / 100);
        scenario.Interleave(owner, () =>
        {
            run.World.Network.DropFilter = (datagram, to) => (to == owner.NodeIndex || datagram.SenderIndex == owner.NodeIndex)
                && DatagramInspector.GetKind(datagram.Bytes) is not (DatagramKind.PromiseRequest or DatagramKind.Promise);
            DelayPathsTo(run, owner, delay);
        });
        ExploreThroughFault(run);
        if (run.Choose()) scenario.Disturb();
        run.AdvanceTime(2 * Second);
        run.World.Network.DropFilter = filter;
        run.RunNow(() => DelayPathsTo(run, owner, -delay));
    }

    private static SimulatedHost BootWithAddressOwner(ServiceScenario scenario)
    {
        var (run, owner) = (scenario.Run, scenario.Boot());
        run.World.History.RequiresSingleQuoratePartition = false;
        run.RunNow(() => owner.SubmitOperatorCommand(new Operation.ResourceCommand(Address, ResourceAction.Move, owner.Id)));
        scenario.Expect(
            "I60: the address does not move, or the witness does not vote",
            () => owner.ServesResource(Address) && owner.Node?.Quorum is { WitnessVotes: 0 } or { WitnessGranted: true });
        return owner;
    }

    /// <summary>Lets four seconds pass, which cover the detection, the new view and the wait for earlier leases.</summary>
    private static void ExploreThroughFault(ClusterIteration run)
    {
        for (var left = 8; left > 0; left--)
        {
            run.AdvanceTime(Second / 2);
            run.Explore(6);
        }
    }

    private static void DelayPathsTo(ClusterIteration run, SimulatedHost host, long change)
    {
        foreach (var peer in run.Hosts) run.World.Network.ChangeQueueDelay(peer.NodeIndex, host.NodeIndex, change);
    }
}

using Membership.Failover;
using Membership.Node;
using Membership.Quorum;
using Membership.Replication;
using Membership.Virtual;
using Membership.Virtual.Witness;

namespace Membership.Exploration.Cluster.Suites;

/// <summary>
/// Suites that check that a resource runs on at most one node while the view changes within its owner's lease. Iterations start with the
/// resource stopped and all earlier leases expired.
/// </summary>
/// <remarks>
/// These scenarios depend on the timing of events that are up to several seconds apart, so each alternates between explored steps and time
/// jumps.
/// </remarks>
internal static class ResourceOwnershipSuites
{
    private const string Safety = "I41: at most one node holds the resource at any instant, and another node starts it only after it was "
        + "released or its lease has expired";
    private const string Liveness = "all nodes are in one view, the resource runs on exactly one node, and all nodes agree which";

    /// <summary>The name of the resource that fails over.</summary>
    private const string FailoverResource = "address";

    /// <summary>The name of the resource that an operator stops permanently in <c>owner-and-operators</c>.</summary>
    private const string OperatorStoppedResource = "service";

    /// <summary>The time allowed for a resource to start, in nanoseconds. It exceeds the wait for earlier leases to expire.</summary>
    private const long StartTimeout = 1_500_000_000;
    private const long StopTime = 6_000_000_000;

    /// <summary>The time for the witness to hear from all nodes, in nanoseconds.</summary>
    private const long WitnessStartupTime = 1_500_000_000;

    /// <summary>The time allowed for the witness to move its vote to another partition, in nanoseconds: its lease plus a margin.</summary>
    private const long WitnessSwitchTimeout = 9_000_000_000;

    /// <summary>The drift of a clock that chrony slews at one twelfth. The suite slews clocks in opposite directions.</summary>
    private const long ClockDriftMaxPpm = 83_000;

    public static IEnumerable<ClusterSuite> All =>
    [
        new ClusterSuite(
            "owner-and-views", Safety + "; this also holds when a different node is partitioned each time", Liveness, CreateTemplate(3),
            IsolateNodesInTurn),
        new ClusterSuite(
            "owner-stays", "an owner that stays in a primary view keeps the resource without interruption when another node fails",
            Liveness, CreateTemplate(3), FailPassiveNode),
        new ClusterSuite(
            "owner-and-clocks", Safety + "; this also holds when clock rates differ by 18 %", Liveness,
            CreateTemplate(3) with { ClockDriftPpm = [-ClockDriftMaxPpm, ClockDriftMaxPpm, ClockDriftMaxPpm] },
            run =>
            {
                // The quorum's exclusive times (I31) tolerate a drift of only one eighth.
                run.World.History.ChecksExclusiveIntervals = false;
                IsolateNodesInTurn(run);
            }),
        new ClusterSuite(
            "owner-and-minorities", Safety + "; this also holds when the owner forms a minority view with other nodes", Liveness,
            CreateTemplate(5), RepartitionFiveNodes),
        new ClusterSuite(
            "owner-and-restart", Safety + "; this also holds when daemons restart within the lease while their keepers keep running",
            Liveness, CreateTemplate(3), RestartWithinLease),
        new ClusterSuite(
            "owner-and-old-table",
            Safety + "; this also holds when the owner is partitioned and no other node remembers that it started the resource", Liveness,
            CreateTemplate(3), LoseRecordOfOwner),
        new ClusterSuite(
            "owner-and-late-clear",
            Safety + "; this also holds when a confirmation that earlier leases have expired is ordered in a later view", Liveness,
            CreateTemplate(3), ChangeViewDuringExpiryConfirmation),
        new ClusterSuite(
            "owner-and-pause", Safety + "; this also holds when the owner pauses while the token waits in its socket buffer", Liveness,
            CreateTemplate(3), PauseOwner),
        new ClusterSuite(
            "owner-and-operators", "once a primary view has accepted an operator command for a resource, every later primary view knows it",
            Liveness, CreateTemplate(3), StopResourceDuringPartitions),
        new ClusterSuite(
            "owner-in-pieces", Safety + "; and non-quorate partitions that received different last commands are not reported as diverged",
            Liveness, CreateTemplate(4), SplitIntoMinorities),
        new ClusterSuite(
            "owner-and-witness", Safety + "; this also holds when the witness moves its vote to another partition", Liveness,
            CreateTemplate(4, quorum => quorum with { Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1 }), MoveWitnessVote),
    ];

    private static ClusterTemplate CreateTemplate(int nodes, Func<QuorumOptions, QuorumOptions>? settings = null) => new()
    {
        Options = SplitBrainSuites.WithQuorum(nodes, settings ?? (quorum => quorum)) with
        {
            Resources = [new ResourceSpec(FailoverResource, "ip", "{}"), new ResourceSpec(OperatorStoppedResource, "process", "{}")],
        },
        ExtraSetup = StopAllResources,
    };

    /// <summary>
    /// Stops all resources before the snapshot. A keeper that holds a resource has a pending callback for its lease expiry, and for five
    /// seconds after a start or a stop another one for that step's time limit. Callbacks cannot be copied.
    /// </summary>
    private static void StopAllResources(SimulatedCluster world)
    {
        foreach (var name in new[] { FailoverResource, OperatorStoppedResource })
            world.Hosts[0].SubmitOperatorCommand(new Operation.ResourceCommand(name, ResourceAction.Stop, default));
        world.RunTo(world.Now + StopTime);
    }

    /// <summary>
    /// Starts the resource on a node that the explorer chooses and returns that node. From here on, single ownership is checked after each
    /// step.
    /// </summary>
    private static SimulatedHost StartResourceOnChosenNode(ClusterIteration run)
    {
        run.AfterEachStep = () => CheckSingleOwner(run);
        run.OnConverged =
            () => run.Hosts[0].SubmitOperatorCommand(new Operation.ResourceCommand(OperatorStoppedResource, ResourceAction.Start, default));
        var owner = run.ChooseHost();
        StartResourceOn(run, owner);
        return owner;
    }

    /// <summary>
    /// Starts the resource on a node and then clears the move constraint. A node that forgot that the resource is running would therefore
    /// start it elsewhere.
    /// </summary>
    private static void StartResourceOn(ClusterIteration run, SimulatedHost owner)
    {
        run.RunNow(() => owner.SubmitOperatorCommand(new Operation.ResourceCommand(FailoverResource, ResourceAction.Move, owner.Id)));
        run.RunNow(() => owner.SubmitOperatorCommand(new Operation.ResourceCommand(FailoverResource, ResourceAction.Start, default)));
        run.AdvanceTime(StartTimeout, () => owner.HoldsResource(FailoverResource));
        run.RunNow(() => owner.SubmitOperatorCommand(new Operation.ResourceCommand(FailoverResource, ResourceAction.Move, default)));
    }

    private static void CheckSingleOwner(ClusterIteration run)
    {
        SimulatedHost? owner = null;
        foreach (var host in run.Hosts)
        {
            if (!host.HoldsResource(FailoverResource)) continue;
            if (owner is not null)
                run.Assert(false, $"I41: node {owner.Id} and node {host.Id} both hold {FailoverResource} at the same instant");
            owner = host;
        }
    }

    private static void IsolateNodesInTurn(ClusterIteration run)
    {
        StartResourceOnChosenNode(run);
        for (var remaining = 2 + run.Choose(2); remaining > 0; remaining--)
        {
            var isolated = run.ChooseHost();
            run.RunWithinSteps(12, run.Hosts.Count, () => run.Isolate(isolated));
            run.AdvanceByChosenTime();
        }

        if (run.Choose()) run.RunNow(run.Heal);
        run.Explore(12);
        run.HealAndAwaitConvergence();
    }

    private static void FailPassiveNode(ClusterIteration run)
    {
        var owner = StartResourceOnChosenNode(run);
        var starts = run.Hosts.Sum(host => host.ResourceStartCount);
        var other = run.Hosts[(owner.NodeIndex + 1 + run.Choose(run.Hosts.Count - 1)) % run.Hosts.Count];
        if (run.Choose()) run.RunWithinSteps(15, other.NodeIndex, () => run.Crash(other));
        else run.RunWithinSteps(15, run.Hosts.Count, () => run.Isolate(other));
        run.AdvanceTime(StartTimeout);
        run.RunNow(run.Heal);
        run.Explore(20);
        var onConverged = run.OnConverged;
        run.OnConverged = () =>
        {
            var hasStayed = owner.HoldsResource(FailoverResource) && run.Hosts.Sum(host => host.ResourceStartCount) == starts;
            run.Assert(
                hasStayed,
                $"BREAK: {FailoverResource} was interrupted on node {owner.Id}, although the only event was a temporary outage of node "
                + $"{other.Id}");
            onConverged?.Invoke();
        };
        run.HealAndAwaitConvergence();
    }

    private static void RepartitionFiveNodes(ClusterIteration run)
    {
        StartResourceOnChosenNode(run);
        for (var remaining = 2 + run.Choose(2); remaining > 0; remaining--)
        {
            var partitions = run.ShufflePartitions(0, 0, 0, 1, 1);
            run.RunWithinSteps(12, run.Hosts.Count, () => run.Partition(partitions));
            run.AdvanceByChosenTime();
        }

        run.Explore(12);
        run.HealAndAwaitConvergence();
    }

    private static void RestartWithinLease(ClusterIteration run)
    {
        var owner = StartResourceOnChosenNode(run);
        for (var remaining = 1 + run.Choose(2); remaining > 0; remaining--)
        {
            var (host, isPowerLoss) = (run.Choose() ? owner : run.ChooseHost(), run.Choose());
            var isDown = false;
            run.OfferAction(
                host.NodeIndex, () => { run.Crash(host, isPowerLoss); isDown = true; }, run.ExploredStepCount, () => host.IsRunning);
            run.Explore(12);
            run.AdvanceByChosenTime();
            if (run.Choose())
            {
                var isolated = run.ChooseHost();
                run.OfferAction(run.Hosts.Count, () => run.Isolate(isolated), run.ExploredStepCount);
            }

            run.OfferAction(host.NodeIndex, () => host.Start(hasDisk: true), run.ExploredStepCount, () => isDown && !host.IsRunning);
            run.Explore(15);
            run.AdvanceByChosenTime();
        }

        run.HealAndAwaitConvergence();
    }

    /// <summary>
    /// One node misses the start of the resource, and the node that saw it restarts and forgets it. Those two then form a view while the
    /// owner is partitioned.
    /// </summary>
    private static void LoseRecordOfOwner(ClusterIteration run)
    {
        run.AfterEachStep = () => CheckSingleOwner(run);
        run.OnConverged = () => StartAllResources(run);
        var order = run.ShufflePartitions(0, 1, 2);
        var (owner, forgetful, absent) = (run.Hosts[order[0]], run.Hosts[order[1]], run.Hosts[order[2]]);
        run.RunNow(() => run.Isolate(absent));
        run.AdvanceTime(StartTimeout, () => owner.LastRegularView?.Members.Count == 2);
        run.AdvanceByChosenTime();
        StartResourceOn(run, owner);
        run.OfferAction(forgetful.NodeIndex, () => run.Crash(forgetful), run.ExploredStepCount);
        run.OfferAction(run.Hosts.Count, () => run.Isolate(owner), run.ExploredStepCount);
        run.Explore(12);
        run.OfferAction(forgetful.NodeIndex, () => forgetful.Start(hasDisk: true), run.ExploredStepCount, () => !forgetful.IsRunning);
        run.OfferAction(
            absent.NodeIndex,
            () => absent.SubmitOperatorCommand(new Operation.ResourceCommand(FailoverResource, ResourceAction.Start, default)),
            run.ExploredStepCount);
        run.Explore(20);
        run.AdvanceByChosenTime();
        run.Explore(12);
        run.HealAndAwaitConvergence();
    }

    private static void StartAllResources(ClusterIteration run)
    {
        foreach (var name in new[] { FailoverResource, OperatorStoppedResource })
            run.Hosts[0].SubmitOperatorCommand(new Operation.ResourceCommand(name, ResourceAction.Start, default));
    }

    /// <summary>
    /// Changes the view just as its members confirm that earlier leases have expired. In the next view the owner may be back, or another
    /// node may be missing.
    /// </summary>
    private static void ChangeViewDuringExpiryConfirmation(ClusterIteration run)
    {
        var owner = StartResourceOnChosenNode(run);
        run.RunNow(() => run.Isolate(owner));
        run.AdvanceTime(StartTimeout, () => IsAnyNodeAboutToConfirmExpiry(run));
        for (var remaining = 1 + run.Choose(2); remaining > 0; remaining--)
        {
            var (isolated, isHealed) = (run.ChooseHost(), run.Choose());
            run.RunWithinSteps(20, run.Hosts.Count, () => HealOrIsolate(run, isolated, isHealed));
            run.AdvanceByChosenTime();
        }

        run.Explore(12);
        run.HealAndAwaitConvergence();
    }

    private static void HealOrIsolate(ClusterIteration run, SimulatedHost isolated, bool isHealed)
    {
        if (isHealed) run.Heal();
        else run.Isolate(isolated);
    }

    private static bool IsAnyNodeAboutToConfirmExpiry(ClusterIteration run)
    {
        foreach (var host in run.Hosts)
        {
            if (host.Node is { Replication: { IsPrimary: true, EarlierLeasesExpired: false } replication }
                && replication.NextDeadline - host.LocalTime < TimeSpan.FromMilliseconds(5))
                return true;
        }

        return false;
    }

    private static void PauseOwner(ClusterIteration run)
    {
        var owner = StartResourceOnChosenNode(run);
        for (var remaining = 1 + run.Choose(2); remaining > 0; remaining--)
        {
            var length = (1 + run.Choose(20)) * 50_000_000L;
            run.OfferAction(owner.NodeIndex, () => owner.PauseDaemon(length), run.ExploredStepCount, () => owner.IsRunning);
            run.Explore(15);
            if (run.Choose()) run.AdvanceByChosenTime();
            if (run.Choose()) run.OfferAction(run.Hosts.Count, () => run.Isolate(owner), run.ExploredStepCount);
            run.Explore(10);
            run.AdvanceByChosenTime();
        }

        run.HealAndAwaitConvergence();
    }

    /// <summary>
    /// An operator stops a resource through any node while the network partitions. Once a primary view has accepted the command, it must
    /// never be forgotten.
    /// </summary>
    private static void StopResourceDuringPartitions(ClusterIteration run)
    {
        var owner = StartResourceOnChosenNode(run);
        run.RunNow(
            () => owner.SubmitOperatorCommand(new Operation.ResourceCommand(OperatorStoppedResource, ResourceAction.Start, default)));
        run.AdvanceTime(StartTimeout, () => run.Hosts.Any(host => host.HoldsResource(OperatorStoppedResource)));
        var newest = default((LogPosition, bool));
        run.AfterEachStep = () =>
        {
            CheckSingleOwner(run);
            CheckStopCommandIsKept(run, ref newest);
        };
        run.OnConverged = () =>
        {
            run.AfterEachStep = () => CheckSingleOwner(run);
            StartAllResources(run);
        };
        var commandHost = run.ChooseHost();
        run.OfferAction(
            commandHost.NodeIndex,
            () => commandHost.SubmitOperatorCommand(new Operation.ResourceCommand(OperatorStoppedResource, ResourceAction.Stop, default)),
            run.ExploredStepCount);
        for (var remaining = 1 + run.Choose(2); remaining > 0; remaining--)
        {
            var (target, isolated) = (run.ChooseHost(), run.ChooseHost());
            run.OfferAction(
                target.NodeIndex,
                () => target.SubmitOperatorCommand(new Operation.ResourceCommand(FailoverResource, ResourceAction.Move, target.Id)),
                run.ExploredStepCount);
            run.OfferAction(run.Hosts.Count, () => run.Isolate(isolated), run.ExploredStepCount);
            run.Explore(15);
            run.AdvanceByChosenTime();
        }

        run.HealAndAwaitConvergence();
    }

    private static void CheckStopCommandIsKept(ClusterIteration run, ref (LogPosition Place, bool IsStopped) newest)
    {
        foreach (var host in run.Hosts)
        {
            // A partitioned node keeps reporting its last known state.
            if (host.Node is not { Resources: { IsPrimary: true } state } || !state.Position.IsAfter(newest.Place)) continue;
            var isStopped = state.Resources.First(resource => resource.Spec.Name == OperatorStoppedResource).IsStopped;
            if (newest.IsStopped && !isStopped)
                run.Assert(
                    false,
                    $"OPERATOR: node {host.Id} has forgotten the command to stop {OperatorStoppedResource}, "
                    + $"which a primary view had accepted");
            newest = (state.Position, isStopped);
        }
    }

    /// <summary>
    /// Operators send commands through all nodes while the cluster splits into two non-quorate halves. The halves then merge.
    /// </summary>
    private static void SplitIntoMinorities(ClusterIteration run)
    {
        StartResourceOnChosenNode(run);
        NodeLogEvent? divergence = null;
        run.World.LogEventReported = (_, fact) => divergence ??= fact as NodeLogEvent.TablesDiverged;
        run.AfterEachStep = () =>
        {
            CheckSingleOwner(run);
            if (divergence is not null) run.Assert(false, $"I42: {NodeEventFormatter.Format(divergence, run.World.Nodes)}");
        };
        foreach (var host in run.Hosts)
            run.OfferAction(
                host.NodeIndex,
                () => host.SubmitOperatorCommand(new Operation.ResourceCommand(FailoverResource, ResourceAction.Move, host.Id)),
                run.ExploredStepCount + run.Choose(10));
        var partitions = run.ShufflePartitions(0, 0, 1, 1);
        var lost = run.Choose(4);
        for (var position = 0; position < partitions.Length; position++)
        {
            // One half receives a command that the other half never gets.
            if (partitions[position] == 1) run.DropDatagram(DatagramKind.Data, lost, position);
        }

        run.RunWithinSteps(20, run.Hosts.Count, () => run.Partition(partitions));
        run.Explore(20);
        run.AdvanceByChosenTime();
        run.HealAndAwaitConvergence();
    }

    /// <summary>
    /// Splits the cluster into halves, one of which gets the witness's vote. Then that half splits further, a node loses power, or a node
    /// loses its connection to the witness.
    /// </summary>
    private static void MoveWitnessVote(ClusterIteration run)
    {
        run.World.History.RequiresPrimaryViewOverlap = false;
        var witness = new VirtualWitness(run.World, WitnessAlgorithm.FiftyFiftySplit, 1);
        run.AdvanceTime(WitnessStartupTime);
        StartResourceOnChosenNode(run);
        run.RunWithinSteps(12, run.Hosts.Count, () => run.Partition(0, 0, 1, 1));
        run.AdvanceTime(
            WitnessSwitchTimeout,
            () => run.Hosts.Any(host =>
                host.LastRegularView?.Members.Count == 2 && host.Node is { Quorum.IsQuorate: true }
                && host.HoldsResource(FailoverResource)));
        var favoured = run.Hosts.Select(host => host.Node is { Quorum.IsQuorate: true } ? host.NodeIndex + 1 : 0).ToArray();
        var lost = run.ChooseHost();
        switch (run.Choose(4))
        {
            case 0: run.RunWithinSteps(12, lost.NodeIndex, () => run.Crash(lost, isPowerLoss: true)); break;
            case 1: run.RunWithinSteps(12, lost.NodeIndex, () => witness.SetReachable(lost.NodeIndex, false)); break;
            default: run.RunWithinSteps(12, run.Hosts.Count, () => run.Partition(favoured)); break;
        }

        var owner = run.Hosts.FirstOrDefault(host => host.HoldsResource(FailoverResource));
        run.AdvanceTime(WitnessSwitchTimeout, () => run.Hosts.Any(host => host != owner && host.HoldsResource(FailoverResource)));
        witness.RestoreAllConnectivity();
        run.HealAndAwaitConvergence();
    }
}

using Membership.Failover;
using Membership.Node;
using Membership.Quorum;
using Membership.Replication;
using Membership.Virtual;
using Membership.Virtual.Witness;

namespace Membership.Exploration.Cluster.Suites;

/// <summary>Suites that check that a resource runs on at most one node while the view changes within its owner's lease. Iterations start with the resource stopped and all earlier leases expired.</summary>
/// <remarks>These scenarios depend on the timing of events that are up to several seconds apart, so each alternates between explored steps and time jumps.</remarks>
internal static class Owners
{
    private const string Safety = "I41: at most one node holds the resource at any instant, and another node starts it only after it was released or its lease has expired";
    private const string Liveness = "all nodes are in one view, the resource runs on exactly one node, and all nodes agree which";

    /// <summary>The name of the resource that fails over.</summary>
    private const string Moving = "address";

    /// <summary>The name of the resource that an operator stops permanently in <c>owner-and-operators</c>.</summary>
    private const string Spoken = "service";

    /// <summary>The time allowed for a resource to start, in nanoseconds. It exceeds the wait for earlier leases to expire.</summary>
    private const long StartTimeMax = 1_500_000_000;
    private const long StopTime = 2_000_000_000;

    /// <summary>The time for the witness to hear from all nodes, in nanoseconds.</summary>
    private const long GrantTime = 1_500_000_000;

    /// <summary>The time allowed for the witness to move its vote to another partition, in nanoseconds: its lease plus a margin.</summary>
    private const long SidesTimeMax = 9_000_000_000;

    /// <summary>The drift of a clock that chrony slews at one twelfth. The suite slews clocks in opposite directions.</summary>
    private const long ClockDriftMaxPpm = 83_000;

    public static IEnumerable<ClusterSuite> All =>
    [
        new ClusterSuite("owner-and-views", Safety + "; this also holds when a different node is partitioned each time", Liveness, Of(3), ChangeViews),
        new ClusterSuite(
            "owner-stays", "an owner that stays in a primary view keeps the resource without interruption when another node fails", Liveness, Of(3), LoseAnother),
        new ClusterSuite(
            "owner-and-clocks", Safety + "; this also holds when clock rates differ by 18 %", Liveness, Of(3) with { ClockDriftPpm = [-ClockDriftMaxPpm, ClockDriftMaxPpm, ClockDriftMaxPpm] },
            play =>
            {
                play.World.History.HasExclusiveTimes = false; // The quorum's exclusive times (I31) tolerate a drift of only one eighth.
                ChangeViews(play);
            }),
        new ClusterSuite("owner-and-minorities", Safety + "; this also holds when the owner forms a minority view with other nodes", Liveness, Of(5), ChangeSidesOfFive),
        new ClusterSuite("owner-and-restart", Safety + "; this also holds when daemons restart within the lease while their keepers keep running", Liveness, Of(3), Restart),
        new ClusterSuite("owner-and-old-table", Safety + "; this also holds when the owner is partitioned and no other node remembers that it started the resource", Liveness, Of(3), ForgetOwner),
        new ClusterSuite("owner-and-late-clear", Safety + "; this also holds when a confirmation that earlier leases have expired is ordered in a later view", Liveness, Of(3), SayClearLate),
        new ClusterSuite("owner-and-pause", Safety + "; this also holds when the owner pauses while the token waits in its socket buffer", Liveness, Of(3), Sleep),
        new ClusterSuite(
            "owner-and-operators", "once a primary view has accepted an operator command for a resource, every later primary view knows it", Liveness, Of(3), Speak),
        new ClusterSuite(
            "owner-in-pieces", Safety + "; and non-quorate partitions that received different last commands are not reported as diverged", Liveness, Of(4), FallApart),
        new ClusterSuite(
            "owner-and-witness", Safety + "; this also holds when the witness moves its vote to another partition", Liveness,
            Of(4, quorum => quorum with { Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1 }), ChangeSides),
    ];

    private static Template Of(int nodes, Func<QuorumOptions, QuorumOptions>? settings = null) => new()
    {
        Options = SplitBrain.WithQuorum(nodes, settings ?? (quorum => quorum)) with { Resources = [new ResourceSpec(Moving, "ip", "{}"), new ResourceSpec(Spoken, "process", "{}")] },
        Prepare = StopAll,
    };

    /// <summary>Stops all resources before the snapshot. A keeper that holds a resource has a pending callback for its lease expiry, and callbacks cannot be copied.</summary>
    private static void StopAll(World world)
    {
        foreach (var name in new[] { Moving, Spoken }) world.Hosts[0].Operate(new Operation.Act(name, ResourceAction.Stop, default));
        world.RunTo(world.Now + StopTime);
    }

    /// <summary>Starts the resource on a node that the explorer chooses and returns that node. From here on, single ownership is checked after each step.</summary>
    private static Host Begin(Play play)
    {
        play.AfterEachStep = () => CheckOwners(play);
        play.WhenTogether = () => play.Hosts[0].Operate(new Operation.Act(Spoken, ResourceAction.Start, default));
        var owner = play.ChooseHost();
        StartOn(play, owner);
        return owner;
    }

    /// <summary>Starts the resource on a node and then clears the move constraint. A node that forgot that the resource is running would therefore start it elsewhere.</summary>
    private static void StartOn(Play play, Host owner)
    {
        play.DoNow(() => owner.Operate(new Operation.Act(Moving, ResourceAction.Move, owner.Id)));
        play.DoNow(() => owner.Operate(new Operation.Act(Moving, ResourceAction.Start, default)));
        play.Pass(StartTimeMax, () => owner.Keeps(Moving));
        play.DoNow(() => owner.Operate(new Operation.Act(Moving, ResourceAction.Move, default)));
    }

    private static void CheckOwners(Play play)
    {
        Host? owner = null;
        foreach (var host in play.Hosts)
        {
            if (!host.Keeps(Moving)) continue;
            if (owner is not null) play.Assert(false, $"I41: node {owner.Id} and node {host.Id} both hold {Moving} at the same instant");
            owner = host;
        }
    }

    private static void ChangeViews(Play play)
    {
        Begin(play);
        for (var left = 2 + play.Choose(2); left > 0; left--)
        {
            var alone = play.ChooseHost();
            play.Within(12, play.Hosts.Count, () => play.Isolate(alone));
            play.Wait();
        }

        if (play.Choose()) play.DoNow(play.Heal);
        play.Explore(12);
        play.Settle();
    }

    private static void LoseAnother(Play play)
    {
        var owner = Begin(play);
        var starts = play.Hosts.Sum(host => host.ResourceStarts);
        var other = play.Hosts[(owner.Position + 1 + play.Choose(play.Hosts.Count - 1)) % play.Hosts.Count];
        if (play.Choose()) play.Within(15, other.Position, () => play.Crash(other));
        else play.Within(15, play.Hosts.Count, () => play.Isolate(other));
        play.Pass(StartTimeMax);
        play.DoNow(play.Heal);
        play.Explore(20);
        var words = play.WhenTogether;
        play.WhenTogether = () =>
        {
            var hasStayed = owner.Keeps(Moving) && play.Hosts.Sum(host => host.ResourceStarts) == starts;
            play.Assert(hasStayed, $"BREAK: {Moving} was interrupted on node {owner.Id}, although the only event was a temporary outage of node {other.Id}");
            words?.Invoke();
        };
        play.Settle();
    }

    private static void ChangeSidesOfFive(Play play)
    {
        Begin(play);
        for (var left = 2 + play.Choose(2); left > 0; left--)
        {
            var sides = play.Shuffled(0, 0, 0, 1, 1);
            play.Within(12, play.Hosts.Count, () => play.Split(sides));
            play.Wait();
        }

        play.Explore(12);
        play.Settle();
    }

    private static void Restart(Play play)
    {
        var owner = Begin(play);
        for (var left = 1 + play.Choose(2); left > 0; left--)
        {
            var (host, isPowerLoss) = (play.Choose() ? owner : play.ChooseHost(), play.Choose());
            var isDown = false;
            play.Offer(host.Position, () => { play.Crash(host, isPowerLoss); isDown = true; }, play.Steps, () => host.IsRunning);
            play.Explore(12);
            play.Wait();
            if (play.Choose())
            {
                var alone = play.ChooseHost();
                play.Offer(play.Hosts.Count, () => play.Isolate(alone), play.Steps);
            }

            play.Offer(host.Position, () => host.Start(hasDisk: true), play.Steps, () => isDown && !host.IsRunning);
            play.Explore(15);
            play.Wait();
        }

        play.Settle();
    }

    /// <summary>One node misses the start of the resource, and the node that saw it restarts and forgets it. Those two then form a view while the owner is partitioned.</summary>
    private static void ForgetOwner(Play play)
    {
        play.AfterEachStep = () => CheckOwners(play);
        play.WhenTogether = () => TakeBack(play);
        var order = play.Shuffled(0, 1, 2);
        var (owner, witness, absent) = (play.Hosts[order[0]], play.Hosts[order[1]], play.Hosts[order[2]]);
        play.DoNow(() => play.Isolate(absent));
        play.Pass(StartTimeMax, () => owner.View?.Members.Count == 2);
        play.Wait();
        StartOn(play, owner);
        play.Offer(witness.Position, () => play.Crash(witness), play.Steps);
        play.Offer(play.Hosts.Count, () => play.Isolate(owner), play.Steps);
        play.Explore(12);
        play.Offer(witness.Position, () => witness.Start(hasDisk: true), play.Steps, () => !witness.IsRunning);
        play.Offer(absent.Position, () => absent.Operate(new Operation.Act(Moving, ResourceAction.Start, default)), play.Steps);
        play.Explore(20);
        play.Wait();
        play.Explore(12);
        play.Settle();
    }

    private static void TakeBack(Play play)
    {
        foreach (var name in new[] { Moving, Spoken }) play.Hosts[0].Operate(new Operation.Act(name, ResourceAction.Start, default));
    }

    /// <summary>Changes the view just as its members confirm that earlier leases have expired. In the next view the owner may be back, or another node may be missing.</summary>
    private static void SayClearLate(Play play)
    {
        var owner = Begin(play);
        play.DoNow(() => play.Isolate(owner));
        play.Pass(StartTimeMax, () => SomebodyIsAboutToSayClear(play));
        for (var left = 1 + play.Choose(2); left > 0; left--)
        {
            var (alone, isHealed) = (play.ChooseHost(), play.Choose());
            play.Within(20, play.Hosts.Count, () => ChangeCut(play, alone, isHealed));
            play.Wait();
        }

        play.Explore(12);
        play.Settle();
    }

    private static void ChangeCut(Play play, Host alone, bool isHealed)
    {
        if (isHealed) play.Heal();
        else play.Isolate(alone);
    }

    private static bool SomebodyIsAboutToSayClear(Play play)
    {
        foreach (var host in play.Hosts)
        {
            if (host.Node is { Replication: { IsPrimary: true, EarlierLeasesExpired: false } replication } && replication.NextDeadline - host.Local < TimeSpan.FromMilliseconds(5)) return true;
        }

        return false;
    }

    private static void Sleep(Play play)
    {
        var owner = Begin(play);
        for (var left = 1 + play.Choose(2); left > 0; left--)
        {
            var length = (1 + play.Choose(20)) * 50_000_000L;
            play.Offer(owner.Position, () => owner.Pause(length), play.Steps, () => owner.IsRunning);
            play.Explore(15);
            if (play.Choose()) play.Wait();
            if (play.Choose()) play.Offer(play.Hosts.Count, () => play.Isolate(owner), play.Steps);
            play.Explore(10);
            play.Wait();
        }

        play.Settle();
    }

    /// <summary>An operator stops a resource through any node while the network partitions. Once a primary view has accepted the command, it must never be forgotten.</summary>
    private static void Speak(Play play)
    {
        var owner = Begin(play);
        play.DoNow(() => owner.Operate(new Operation.Act(Spoken, ResourceAction.Start, default)));
        play.Pass(StartTimeMax, () => play.Hosts.Any(host => host.Keeps(Spoken)));
        var newest = default((LogPosition, bool));
        play.AfterEachStep = () =>
        {
            CheckOwners(play);
            CheckWord(play, ref newest);
        };
        play.WhenTogether = () =>
        {
            play.AfterEachStep = () => CheckOwners(play);
            TakeBack(play);
        };
        var asked = play.ChooseHost();
        play.Offer(asked.Position, () => asked.Operate(new Operation.Act(Spoken, ResourceAction.Stop, default)), play.Steps);
        for (var left = 1 + play.Choose(2); left > 0; left--)
        {
            var (target, alone) = (play.ChooseHost(), play.ChooseHost());
            play.Offer(target.Position, () => target.Operate(new Operation.Act(Moving, ResourceAction.Move, target.Id)), play.Steps);
            play.Offer(play.Hosts.Count, () => play.Isolate(alone), play.Steps);
            play.Explore(15);
            play.Wait();
        }

        play.Settle();
    }

    private static void CheckWord(Play play, ref (LogPosition Place, bool IsStopped) newest)
    {
        foreach (var host in play.Hosts)
        {
            if (host.Node is not { Resources: { IsPrimary: true } state } || !state.Place.IsAfter(newest.Place)) continue; // A partitioned node keeps reporting its last known state.
            var isStopped = state.Resources.First(resource => resource.Spec.Name == Spoken).IsStopped;
            if (newest.IsStopped && !isStopped) play.Assert(false, $"OPERATOR: node {host.Id} has forgotten the command to stop {Spoken}, which a primary view had accepted");
            newest = (state.Place, isStopped);
        }
    }

    /// <summary>Operators send commands through all nodes while the cluster splits into two non-quorate halves. The halves then merge.</summary>
    private static void FallApart(Play play)
    {
        Begin(play);
        NodeLogEvent? defect = null;
        play.World.FactReported = (_, fact) => defect ??= fact as NodeLogEvent.TablesDiverged;
        play.AfterEachStep = () =>
        {
            CheckOwners(play);
            if (defect is not null) play.Assert(false, $"I42: {Describe.Format(defect, play.World.Nodes)}");
        };
        foreach (var host in play.Hosts) play.Offer(host.Position, () => host.Operate(new Operation.Act(Moving, ResourceAction.Move, host.Id)), play.Steps + play.Choose(10));
        var sides = play.Shuffled(0, 0, 1, 1);
        var lost = play.Choose(4);
        for (var position = 0; position < sides.Length; position++)
        {
            if (sides[position] == 1) play.Lose(DatagramKind.Data, lost, position); // One half receives a command that the other half never gets.
        }

        play.Within(20, play.Hosts.Count, () => play.Split(sides));
        play.Explore(20);
        play.Wait();
        play.Settle();
    }

    /// <summary>Splits the cluster into halves, one of which gets the witness's vote. Then that half splits further, a node loses power, or a node loses its connection to the witness.</summary>
    private static void ChangeSides(Play play)
    {
        play.World.History.HasContinuity = false;
        var witness = new VirtualWitness(play.World, WitnessAlgorithm.FiftyFiftySplit, 1);
        play.Pass(GrantTime);
        Begin(play);
        play.Within(12, play.Hosts.Count, () => play.Split(0, 0, 1, 1));
        play.Pass(SidesTimeMax, () => play.Hosts.Any(host => host.View?.Members.Count == 2 && host.Node is { Quorum.IsQuorate: true } && host.Keeps(Moving)));
        var favoured = play.Hosts.Select(host => host.Node is { Quorum.IsQuorate: true } ? host.Position + 1 : 0).ToArray();
        var lost = play.ChooseHost();
        switch (play.Choose(4))
        {
            case 0: play.Within(12, lost.Position, () => play.Crash(lost, isPowerLoss: true)); break;
            case 1: play.Within(12, lost.Position, () => witness.Reach(lost.Position, false)); break;
            default: play.Within(12, play.Hosts.Count, () => play.Split(favoured)); break;
        }

        var owner = play.Hosts.FirstOrDefault(host => host.Keeps(Moving));
        play.Pass(SidesTimeMax, () => play.Hosts.Any(host => host != owner && host.Keeps(Moving)));
        witness.ReachAll();
        play.Settle();
    }
}

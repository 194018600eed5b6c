using Membership.Failover;
using Membership.Node;
using Membership.Quorum;
using Membership.Replication;
using Membership.Virtual;
using Membership.Virtual.Witness;

namespace Membership.Exploration.Cluster.Suites;

/// <summary>A resource that at most one machine may have, while views change within its owner's lease. Iterations begin with the resource stopped and a clear view.</summary>
/// <remarks>What matters here is when things happen, up to some seconds apart: each story goes on by steps that are explored and times that pass in order.</remarks>
internal static class Owners
{
    private const string Safety = "I41: at most one machine has the resource at any instant, and another one starts it only after it was given back or the lease on it has ended";
    private const string Liveness = "one view of all, where the resource runs once and all say on which machine";

    /// <summary>What moves.</summary>
    private const string Moving = "address";

    /// <summary>What an operator stops for good in <c>owner-and-operators</c>.</summary>
    private const string Spoken = "service";

    /// <summary>More than the wait for a clear view.</summary>
    private const long StartTimeMax = 1_500_000_000;
    private const long StopTime = 2_000_000_000;

    /// <summary>Until the witness has heard of all machines.</summary>
    private const long GrantTime = 1_500_000_000;

    /// <summary>Until the witness gives its vote to another side: its lease, and a margin.</summary>
    private const long SidesTimeMax = 9_000_000_000;

    /// <summary>Two clocks that chrony corrects in opposite directions, each by a twelfth.</summary>
    private const long ClockDriftMaxPpm = 83_000;

    public static IEnumerable<ClusterSuite> All =>
    [
        new ClusterSuite("owner-and-views", Safety + "; also when another machine is cut off each time", Liveness, Of(3), ChangeViews),
        new ClusterSuite(
            "owner-stays", "who has the resource and stays in a primary view keeps it without a break when another machine is lost", Liveness, Of(3), LoseAnother),
        new ClusterSuite(
            "owner-and-clocks", Safety + "; also when clocks run unlike by 18 %", Liveness, Of(3) with { ClockDriftPpm = [-ClockDriftMaxPpm, ClockDriftMaxPpm, ClockDriftMaxPpm] },
            play =>
            {
                play.World.History.HasExclusiveTimes = false; // quorum's times allow for an eighth
                ChangeViews(play);
            }),
        new ClusterSuite("owner-and-minorities", Safety + "; also when its owner forms a view with others that have no quorum either", Liveness, Of(5), ChangeSidesOfFive),
        new ClusterSuite("owner-and-restart", Safety + "; also when machines start again within the lease, while their keepers go on", Liveness, Of(3), Restart),
        new ClusterSuite("owner-and-old-table", Safety + "; also when nobody is left who remembers its start but its owner, who is cut off", Liveness, Of(3), ForgetOwner),
        new ClusterSuite("owner-and-late-clear", Safety + "; also when the word that nobody outside has anything is ordered in a later view", Liveness, Of(3), SayClearLate),
        new ClusterSuite("owner-and-pause", Safety + "; also when its owner sleeps with the token in its socket", Liveness, Of(3), Sleep),
        new ClusterSuite(
            "owner-and-operators", "what an operator said of a resource and a primary view knew, each later one knows", Liveness, Of(3), Speak),
        new ClusterSuite(
            "owner-in-pieces", Safety + "; and nobody calls it a defect that pieces without quorum had other last words", Liveness, Of(4), FallApart),
        new ClusterSuite(
            "owner-and-witness", Safety + "; also when the witness changes sides", Liveness,
            Of(4, quorum => quorum with { Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1 }), ChangeSides),
    ];

    private static Template Of(int nodes, Func<QuorumOptions, QuorumOptions>? settings = null) => new()
    {
        Options = SplitBrain.WithQuorum(nodes, settings ?? (quorum => quorum)) with { Resources = [new ResourceSpec(Moving, "ip", "{}"), new ResourceSpec(Spoken, "process", "{}")] },
        Prepare = StopAll,
    };

    /// <summary>A keeper that has something always has an appointment with the end of its lease, and what has appointments cannot be copied.</summary>
    private static void StopAll(World world)
    {
        foreach (var name in new[] { Moving, Spoken }) world.Hosts[0].Operate(new Operation.Act(name, ResourceAction.Stop, default));
        world.RunTo(world.Now + StopTime);
    }

    /// <summary>The resource starts where the suite wants it, and from here on each step is judged.</summary>
    private static Host Begin(Play play)
    {
        play.AfterEachStep = () => CheckOwners(play);
        play.WhenTogether = () => play.Hosts[0].Operate(new Operation.Act(Spoken, ResourceAction.Start, default));
        var owner = play.ChooseHost();
        StartOn(play, owner);
        return owner;
    }

    /// <summary>It is there because it was started there: whoever forgets that it runs would start it elsewhere.</summary>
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
            if (owner is not null) play.Assert(false, $"I41: node {owner.Id} and node {host.Id} have {Moving} at one instant");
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
            play.Assert(hasStayed, $"BREAK: node {owner.Id} had {Moving} and lost it, though no more happened than that node {other.Id} was gone for a while");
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

    /// <summary>One machine misses the start of the resource; the one that saw it forgets it; then these two are together, and the owner is not.</summary>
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

    /// <summary>The view changes in the moment in which its members say that nobody outside has anything, and the owner may be back in the next one, or another one may be lost.</summary>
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

    /// <summary>An operator stops a resource at any machine while the network is cut: whoever was told so was told for good.</summary>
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
            if (host.Node is not { Resources: { IsPrimary: true } state } || !state.Place.IsAfter(newest.Place)) continue; // who was cut off goes on showing what it knew last
            var isStopped = state.Resources.First(resource => resource.Spec.Name == Spoken).IsStopped;
            if (newest.IsStopped && !isStopped) play.Assert(false, $"OPERATOR: node {host.Id} no longer knows that an operator stopped {Spoken}, which a primary view had taken");
            newest = (state.Place, isStopped);
        }
    }

    /// <summary>Operators speak everywhere while the cluster falls into halves, neither of which may go on; then these meet.</summary>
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
            if (sides[position] == 1) play.Lose(DatagramKind.Data, lost, position); // one half has a word that the other one never gets
        }

        play.Within(20, play.Hosts.Count, () => play.Split(sides));
        play.Explore(20);
        play.Wait();
        play.Settle();
    }

    /// <summary>Halves of which one has the witness's vote; then that one falls apart, loses a machine, or a machine of it loses the witness.</summary>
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

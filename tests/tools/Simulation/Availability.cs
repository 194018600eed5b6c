using Membership.Failover;
using Membership.Node;
using Membership.Replication;
using Membership.Virtual;

namespace Membership.Simulation;

/// <summary>What users were promised when a machine is lost, on a cluster at rest: whatever may run does so in time without an operator; what must never run twice does when its machine is back, or after one true word (I52).</summary>
/// <remarks>Without this, to block everything would be the cheapest way to keep all other promises.</remarks>
internal sealed class Availability(World world, Swarm swarm, ulong seed)
{
    private const long Second = 1_000_000_000;

    /// <summary>For views, messages and disks, beside what leases, keepers and programs take.</summary>
    private const long Slack = 2 * Second;

    private readonly SeededRandom _random = new SeededRandom(seed).Fork(28);
    private readonly KeeperHabits _habits = swarm.World.Keepers!;   // not null: it is asked for runs with keepers only

    /// <summary>Until nobody outside a view holds anything, by the slowest clock.</summary>
    private long ClearTime => (long)(ReplicationOptions.LeaseDurationFor(swarm.World.LinkDown).TotalNanoseconds * 1.2 * 1.1);

    /// <summary>Until a witness gives its votes to who is left, where others may still believe that they have them, or where it has forgotten to whom it gave them.</summary>
    private long VotesTime => swarm.Pair == PairKind.WithWitness ? 10 * Second : 0;

    /// <summary>So long others leave to a daemon that is started anew in order what its keeper has.</summary>
    private long RestartTime => swarm.Kinds.Contains(StepKind.OrderlyRestart) ? 12 * Second : 0;

    /// <summary>Somebody is to be switched off: he gets nothing before that is over, whatever becomes of it.</summary>
    private bool IsAnybodyGoing => world.Hosts.Any(static host => host.Node is { } node && node.Resources.Machines.Any(static machine => machine.Shooter is not null));

    /// <summary>That takes no longer, by any clock.</summary>
    private long ShotTime => (long)((swarm.World.Power?.OffWithin ?? TimeSpan.Zero) * 3).TotalNanoseconds;

    /// <summary>A chain of two that moves: both stop, both start.</summary>
    private long MoveTime => 2 * (_habits.StopMax + _habits.StartMax);

    /// <summary>Everybody is here and nothing fails any more. Returns when all runs again after one more loss.</summary>
    public void Prove()
    {
        var check = 0;
        world.RunTo(world.Now + VotesTime, () => ++check % 16 == 0 && world.Hosts.All(static host => host.Node is { Quorum.IsQuorate: true }));
        world.RunTo(world.Now + Second);   // what was said without quorum is ordered first
        swarm.TakeBackWords(world);
        foreach (var spec in swarm.World.Resources) world.Hosts[0].Operate(new Operation.Act(spec.Name, ResourceAction.Clear, default));   // what was killed four times on a node stays away from it for a while
        Await(_habits.AnswerMax + ClearTime + VotesTime + (2 * MoveTime) + Slack, "all nodes are here", static _ => true);
        if (world.Hosts.Count < 2 || world.History.Violations.Count > 0) return;
        if (ShotTime > 0) world.RunTo(world.Now + ShotTime, () => !IsAnybodyGoing);
        var lost = world.Hosts.FirstOrDefault(static host => host.Keeps("database")) ?? world.Hosts[0];
        lost.LosePower();
        var asked = world.Hosts[(lost.Position + 1 + _random.Next(world.Hosts.Count - 1)) % world.Hosts.Count];
        world.RunTo(world.Now + ClearTime + VotesTime + Slack);
        if (asked.Node is { Quorum.IsQuorate: true })
        {
            Await(_habits.AnswerMax + MoveTime, $"node {lost.Id} has no power", spec => !spec.Exclusive && (swarm.Pair != PairKind.TwoNode || spec.ServesBothSides));
            if (CertainAfter(lost, asked.Node) is { } time) Await(time + MoveTime, $"node {lost.Id} is certainly off", static _ => true);
            else if (_random.Chance(0.5))
            {
                asked.Operate(new Operation.ConfirmDown(lost.Id));
                Await(MoveTime + Slack, $"an operator has said that node {lost.Id} is down", static _ => true);
            }
        }

        lost.Start(hasDisk: true);
        new PowerReturn(world).Await();
        world.RunTo(world.Now + (long)(2 * (swarm.World.Token + swarm.World.Consensus)).TotalNanoseconds + Slack);
        Await(_habits.AnswerMax + ClearTime + VotesTime + (2 * MoveTime), $"node {lost.Id} is back", static _ => true);
    }

    /// <summary>So long after the view is clear its devices or its watchdog have said that a lost machine is off; null: they say nothing of it.</summary>
    private long? CertainAfter(Host lost, MembershipNode asked)
    {
        if (swarm.World.Power is not { } power || asked.Quorum.ProtocolVersion < 2) return null;
        var shots = asked.Resources.Machines.FirstOrDefault(machine => machine.Node == lost.Id)?.Shots.Count ?? 0;
        if (lost.PowerStatus == PowerAnswer.Off || (lost.PowerStatus == PowerAnswer.On && shots < MachineState.ShotsMax))
            return (world.Hosts.Count * 6 * Second) + (long)((4 * power.OffWithin) + (3 * power.Delay)).TotalNanoseconds;
        var mayActAlone = asked.Quorum.QuorateAlone.Contains(lost.Id) || asked.Quorum.MayHaveActed.Contains(lost.Id);
        return lost.HasWatchdog && !mayActAlone ? (long)(power.Watchdogs[lost.Position] * 2.4 * 1.2) + ClearTime + Slack : null;
    }

    private void Await(long time, string why, Func<ResourceSpec, bool> isPromised)
    {
        time += RestartTime;
        var (since, check) = (world.Now, 0);
        if (world.RunTo(since + time, () => ++check % 16 == 0 && Missing(isPromised) is null) || world.History.Violations.Count > 0) return;
        if (Missing(isPromised) is not { } name) return;
        var told = world.Hosts.Where(static host => host.Node is { Resources.IsPrimary: true })
            .Select(host => $"node {host.Id}: {string.Join("; ", host.Node!.Resources.Resources.Where(resource => resource.Spec.Name == name).Select(resource => $"{resource.State} on {resource.Owner}, {resource.Reason}"))}");
        throw new PromiseBrokenException("I52", $"{name} does not run {time / 1e9:F1} s after {why} ({string.Join("; ", told)})");
    }

    private string? Missing(Func<ResourceSpec, bool> isPromised) =>
        swarm.World.Resources.FirstOrDefault(spec => isPromised(spec) && !world.Hosts.Any(host => host.Works(spec.Name)))?.Name;
}

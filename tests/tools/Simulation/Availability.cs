using Membership.Failover;
using Membership.Node;
using Membership.Replication;
using Membership.Virtual;

namespace Membership.Simulation;

/// <summary>Checks the availability guarantee after a node fails in a quiet cluster (I52). Every resource that is allowed to run must restart in time without an operator. An exclusive resource must restart once its node is back or has been correctly confirmed down.</summary>
/// <remarks>Without this liveness check, a cluster that blocked all resources would satisfy every safety invariant.</remarks>
internal sealed class Availability(World world, Swarm swarm, ulong seed)
{
    private const long Second = 1_000_000_000;

    /// <summary>Extra time for view changes, messages and disk writes, on top of the time that leases, keepers and services need. In nanoseconds.</summary>
    private const long Slack = 2 * Second;

    private readonly SeededRandom _random = new SeededRandom(seed).Fork(28);
    private readonly KeeperHabits _habits = swarm.World.Keepers!;   // not null: this check is used only in runs with keepers

    /// <summary>The time until all leases outside a new view have expired, measured by the slowest clock.</summary>
    private long ClearTime => (long)(ReplicationOptions.LeaseDurationFor(swarm.World.LinkDown).TotalNanoseconds * 1.2 * 1.1);

    /// <summary>The time until a witness grants its votes to the surviving node, if another node may still hold a grant or the witness has lost its record of grants.</summary>
    private long VotesTime => swarm.Pair == PairKind.WithWitness ? 10 * Second : 0;

    /// <summary>The time for which other nodes leave a keeper's resources in place while its daemon restarts gracefully.</summary>
    private long RestartTime => swarm.Kinds.Contains(StepKind.OrderlyRestart) ? 12 * Second : 0;

    /// <summary>Whether a node is about to be fenced. That node is assigned no resources until the fencing operation ends, whatever its outcome.</summary>
    private bool IsAnybodyGoing => world.Hosts.Any(static host => host.Node is { } node && node.Resources.Machines.Any(static machine => machine.Shooter is not null));

    /// <summary>An upper bound on the duration of a fencing operation, measured by any clock.</summary>
    private long ShotTime => (long)((swarm.World.Power?.OffWithin ?? TimeSpan.Zero) * 3).TotalNanoseconds;

    /// <summary>The time to move a chain of two dependent resources: two stops and two starts.</summary>
    private long MoveTime => 2 * (_habits.StopMax + _habits.StartMax);

    /// <summary>Powers off one more host, and checks that all resources run again in time. Must be called when all nodes are present and all faults have ended.</summary>
    public void Prove()
    {
        var check = 0;
        world.RunTo(world.Now + VotesTime, () => ++check % 16 == 0 && world.Hosts.All(static host => host.Node is { Quorum.IsQuorate: true }));
        world.RunTo(world.Now + Second);   // let operator commands that were issued without quorum be ordered first
        swarm.TakeBackWords(world);
        foreach (var spec in swarm.World.Resources) world.Hosts[0].Operate(new Operation.Act(spec.Name, ResourceAction.Clear, default));   // clear failures: a resource that was killed four times on a node avoids that node for a while
        Await(_habits.AnswerMax + ClearTime + VotesTime + (2 * MoveTime) + Slack, "all nodes joined", static _ => true);
        if (world.Hosts.Count < 2 || world.History.Violations.Count > 0) return;
        if (ShotTime > 0) world.RunTo(world.Now + ShotTime, () => !IsAnybodyGoing);
        var lost = world.Hosts.FirstOrDefault(static host => host.Keeps("database")) ?? world.Hosts[0];
        lost.LosePower();
        var asked = world.Hosts[(lost.Position + 1 + _random.Next(world.Hosts.Count - 1)) % world.Hosts.Count];
        world.RunTo(world.Now + ClearTime + VotesTime + Slack);
        if (asked.Node is { Quorum.IsQuorate: true })
        {
            Await(_habits.AnswerMax + MoveTime, $"node {lost.Id} lost power", spec => !spec.Exclusive && (swarm.Pair != PairKind.TwoNode || spec.ServesBothSides));
            if (CertainAfter(lost, asked.Node) is { } time) Await(time + MoveTime, $"node {lost.Id} was fenced", static _ => true);
            else if (_random.Chance(0.5))
            {
                asked.Operate(new Operation.ConfirmDown(lost.Id));
                Await(MoveTime + Slack, $"an operator confirmed that node {lost.Id} is down", static _ => true);
            }
        }

        lost.Start(hasDisk: true);
        new PowerReturn(world).Await();
        world.RunTo(world.Now + (long)(2 * (swarm.World.Token + swarm.World.Consensus)).TotalNanoseconds + Slack);
        Await(_habits.AnswerMax + ClearTime + VotesTime + (2 * MoveTime), $"node {lost.Id} rejoined", static _ => true);
    }

    /// <summary>Returns the time from the expiry of all earlier leases until a fence device or watchdog proves that the failed host is off. Returns null if neither can prove it.</summary>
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
        throw new PromiseBrokenException("I52", $"{name} is not running {time / 1e9:F1} s after {why} ({string.Join("; ", told)})");
    }

    private string? Missing(Func<ResourceSpec, bool> isPromised) =>
        swarm.World.Resources.FirstOrDefault(spec => isPromised(spec) && !world.Hosts.Any(host => host.Works(spec.Name)))?.Name;
}

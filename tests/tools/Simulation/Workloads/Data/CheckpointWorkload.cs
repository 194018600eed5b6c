using Membership.Checkpoints;
using Membership.Simulation.Checkpoints;
using Membership.Simulation.Faults;
using Membership.Simulation.Plans;
using Membership.Simulation.Runs;
using Membership.Virtual;

namespace Membership.Simulation.Workloads;

/// <summary>Clients read and write a checkpoint while files hang and operators force quorum (I100 to I103).</summary>
internal sealed class CheckpointWorkload(SimulationRun run) : Workload(run)
{
    private CursorClients Clients => field ??= new CursorClients(World, Settings.Stream("checkpoint clients"));

    public override void Prepare()
    {
        Faults.Favour("power-cut", "power-cut", "power-loss", "isolate", "crash", "pause", "lose-state", "witness-cut", "witness-restart");
        Faults.Add(new FaultKind("checkpoint-file-hangs", fault => fault.Victim.CheckpointFileHangsUntil = World.Now + fault.Duration));
        Faults.Add(new FaultKind("store-only-on-one", StoreOnlyOnVictim));
        Faults.Favour("store-only-on-one");

        // At most one disk is lost, and never the only sign that a table has existed.
        Faults.StateLossConditions.Add(_ => !World.Exemptions.Has(Exemption.StateLost)
            && Hosts.All(static host => host.CheckpointsOnDisk?.Table.Entries.Count > 0));
    }

    public override void BeginFaults()
    {
        Schedule.Every("use-checkpoint", 0.5, 1.5, share: 1, step => Work(step, step.Flag("writes", 0.6)));
        if (!World.HasResources) ResourceWorkload.ScheduleConfirmations(Run);
        if (!Run.Has("votes") && !Run.Has("applies"))
            Schedule.Every("set-own-votes", 8, 40, share: 0.5, step => SetOwnVotes(step, step.Host()));

        // A forced quorum would void the checks of the other workloads.
        if (!World.HasResources && Hosts.All(static host => host.LockClients.Count == 0))
            Schedule.Every("force-quorum", 2, 8, share: 0.4, step => CheckpointCluster.ForceQuorum(World, step.Host()));
    }

    public override void Recover()
    {
        var (deadline, wanted, random) = (World.Now + RecoveryTimeout, Clients.AcknowledgedCount + 5, Settings.Stream("last writes"));
        for (; Clients.AcknowledgedCount < wanted && World.Now < deadline; Run.Advance(Second))
            Clients.Write(Hosts[random.Next(Hosts.Count)]);
        if (Clients.AcknowledgedCount >= wanted) return;
        if (World.Exemptions.Has(Exemption.StateLost) && Ask(CheckpointAction.AcceptLoss).IsLossAccepted) return;
        throw new InvariantViolationException(
            "I103", $"writes do not resume: {Ask(CheckpointAction.List).Wait?.Reason}; {Hosts[0].Node?.Quorum.Reason}");
    }

    private static void SetOwnVotes(Step step, SimulatedHost host) =>
        host.ChangeQuorum(new Quorum.QuorumChange.SetVotes(host.Id, step.Pick<ulong>("votes", [0, 1, 1, 5])));

    private CheckpointResult Ask(CheckpointAction action) => CheckpointCluster.Ask(World, Hosts[0], new CheckpointRequest(action, ""));

    /// <summary>Sends some requests during the next second.</summary>
    private void Work(Step step, bool writes)
    {
        for (var left = step.Count("requests", 1, 10); left > 0; left--)
        {
            var (host, isWrite) = (Hosts[step.Random.Next(Hosts.Count)], writes && step.Random.Chance(0.6));
            Schedule.After((long)step.Random.NextLogUniform(1e6, 1e9), isWrite ? () => Clients.Write(host) : () => Clients.Read(host));
        }
    }

    /// <summary>Changes reach only the victim's disk, which is missing after a power cut.</summary>
    private void StoreOnlyOnVictim(Fault fault)
    {
        var (victim, duration) = (fault.Victim, fault.Duration);
        foreach (var other in Hosts.Where(other => other != victim)) other.CheckpointFileHangsUntil = World.Now + Schedule.Limit(Second);
        if (!Run.Has("applies") && fault.Step.Flag("changes-votes", 0.3)) SetOwnVotes(fault.Step, victim);
        Work(fault.Step, writes: true);
        fault.Until(CutPower, Second - 1);

        void CutPower()
        {
            foreach (var host in Hosts) Faults.Inject("power-loss", fault.Step, host, host == victim ? duration : 1);
        }
    }
}

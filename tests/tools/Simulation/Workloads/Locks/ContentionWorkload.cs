using Membership.Simulation.Faults;
using Membership.Simulation.Runs;
using Membership.Virtual;

namespace Membership.Simulation.Workloads;

/// <summary>Clients contend for many locks while nodes join and leave (I47 to I50). They continue until the faults are long over.</summary>
internal sealed class ContentionWorkload(SimulationRun run) : LockWorkload(run)
{
    private int QueueLimit => (int)Settings.Number("contention.queue-limit", 8, 100, plain: 0, share: 0.3);

    public override SimulatedClusterOptions Configure(SimulatedClusterOptions options) =>
        QueueLimit > 0 ? options with { LockOperationsMax = QueueLimit } : options;

    public override void Prepare()
    {
        base.Prepare();
        Faults.Add(new FaultKind("loss-during-snapshot", StrikeDuringSnapshot) { Exclusions = 3 });
    }

    public override void BeginFaults()
    {
        var names = (int)Settings.Number("contention.names", 4, 60, plain: 8);
        World.StartLockContention(new LockContentionOptions
        {
            ClientsPerHost = Settings.Count("contention.clients", 1, 4, plain: 1),
            LockNameCount = names,
            MaxLocksPerRequest = Math.Min(names * 7 / 8, (int)Settings.Number("contention.locks-per-request", 2, 20, plain: 2)),
            MaxConcurrentJobs = Settings.Count("contention.jobs", 1, 4, plain: 1),
            MaxJobDuration = Settings.Time("contention.job-time", 0.02, 1, plain: 0.2),
            HasSmallQueues = QueueLimit > 0,
            ClientsMigrate = Settings.Flag("contention.migrate", 0.5),
        });
    }

    public override void EndFaults() => World.WakeFrozenLockClients();

    public override void Quiesce()
    {
        Run.Advance(Second);
        World.BeginFaultFreePhase();
        Run.Advance(2 * Second);
        base.EndFaults();

        // Each waiter in turn acquires its lock and releases it. A node that lost a member of its view waits a little longer.
        Run.Await(5 * Second, () => Hosts.All(static host => host.Node?.Locks.Entries.Any() is not true));
        Run.Advance(2 * (long)World.LinkDownTimeout.TotalNanoseconds);
    }

    private void StrikeDuringSnapshot(Fault fault) => fault.When(() => Hosts.Any(host => host.Node?.IsReceivingLockSnapshot == true), () =>
    {
        HostFaults.Stop(fault, fault.Victim.Crash, Second / 300);
        fault.Partition(fault.Step.Hosts("side"), (long)(World.LinkDownTimeout.TotalNanoseconds * fault.Step.Number("cut", 0.9, 1.9)));
    });
}

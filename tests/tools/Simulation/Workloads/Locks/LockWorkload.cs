using Membership.Simulation.Runs;

namespace Membership.Simulation.Workloads;

/// <summary>Clients use a few locks and a semaphore at random. No lock may get two holders (I44), and tokens must rise (I45).</summary>
internal class LockWorkload(SimulationRun run) : Workload(run)
{
    public override void Prepare()
    {
        Faults.AimAt("lock-holder", () => World.LastLockHolder);
        Faults.Favour("isolate", "isolate-fully", "partition", "pause", "crash", "quick-restart", "crash-all", "power-loss", "leave");
        Faults.Favour("isolate-and-forget");
    }

    public override void BeginFaults()
    {
        var (count, migrate) = (Settings.Pick("locks.clients", [1, 1, 3]), Settings.Flag("locks.migrate", 0.3));
        foreach (var host in Hosts) host.StartLockClients(count, migrate);
    }

    public override void EndFaults()
    {
        foreach (var host in Hosts) host.StopLockClients();
    }
}

using Membership.Dlm;
using Membership.Simulation.Faults;
using Membership.Simulation.Runs;
using Membership.Virtual;

namespace Membership.Simulation.Workloads;

/// <summary>Daemons give restart leases and return early or too late, while other daemons crash and lose the lock table (I74).</summary>
internal sealed class LockRestartWorkload(SimulationRun run) : LockWorkload(run)
{
    private static readonly string[] LockNames = ["orders", "invoices", "mail", "stock", "prices", "reports"];

    /// <summary>Lets some clients take locks and release them later.</summary>
    public static void ScheduleWork(
        SimulationRun run, string verb, IReadOnlyList<(Action<string, LockMode> Request, Action<string> Release)> clients) =>
        run.Schedule.Every(verb, 1.0 / clients.Count, 2.0 / clients.Count, share: 1, step =>
        {
            var (client, name) = (clients[step.Count("client", 0, clients.Count - 1) % clients.Count], step.Pick("lock", LockNames));
            client.Request(name, step.Flag("shared", 0.3) ? LockMode.ProtectedRead : LockMode.Exclusive);
            run.Schedule.After(step.Time("for", 0.1, 12), () => client.Release(name));
        });

    public override void BeginFaults()
    {
        var clients = Hosts.Concat(Hosts).Select(host => new ReclaimingLockClient(World, host));
        ScheduleWork(
            Run, "lock", [.. clients.Select(static client => ((Action<string, LockMode>)client.Request, (Action<string>)client.Release))]);
        var crashShare = Settings.Stream("crashes during restarts").Next(3) * 0.3;
        Schedule.Every("restart-with-locks", 2, 6, share: 1, step =>
        {
            var (host, downtime) = (step.Host(), step.Time("for", 0.3, 7));
            if (!host.IsRunning) return;
            HostFaults.Stop(new Fault(Run, step, () => host, () => downtime), () => SimulatedLockRestart.Begin(World, host));
            if (step.Time("others-crash-after", 0.01, 2, plain: 0, crashShare) is > 0 and var delay) Schedule.After(delay, CrashOthers);

            void CrashOthers()
            {
                foreach (var other in Hosts.Where(_ => Schedule.AreFaultsActive && step.Random.Chance(0.7)))
                    Faults.Inject("crash", step, other, step.Random.Between(1, Second / 2));
            }
        });
    }
}

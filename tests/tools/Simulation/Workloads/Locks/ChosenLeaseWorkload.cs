using Membership.Dlm;
using Membership.Simulation.Runs;
using Membership.Virtual;

namespace Membership.Simulation.Workloads;

/// <summary>Clients with leases of different lengths compete with the others, and are paused, disconnected and killed (I87, I88).</summary>
internal sealed class ChosenLeaseWorkload(SimulationRun run) : Workload(run)
{
    private const int LeaseMillisecondsMax = 8000;

    public override void BeginFaults()
    {
        var random = Settings.Stream("chosen leases");
        List<ChosenLeaseClient> clients =
        [
            .. Hosts.Concat(Hosts).Select(host => new ChosenLeaseClient(
                World, host, TimeSpan.FromMilliseconds(random.Between(1500, LeaseMillisecondsMax)), moves: random.Chance(0.4))),
        ];
        LockRestartWorkload.ScheduleWork(
            Run, "lock-with-lease",
            [.. clients.Select(static client => ((Action<string, LockMode>)client.Request, (Action<string>)client.Release))]);
        Schedule.Every("client-fault", 1, 3, share: 1, step =>
        {
            var client = clients[step.Count("client", 0, clients.Count - 1) % clients.Count];
            switch (step.Pick("what", ["freeze", "freeze", "kill", "disconnect"]))
            {
                case "kill": client.Kill(); break;
                case "disconnect": client.Disconnect(); break;
                default: client.Freeze(Schedule.Limit(step.Time("for", 0.3, 12))); break;
            }
        });
    }

    /// <summary>Waits until the leases of lost clients have ended, at most for as long as that may take.</summary>
    public override void Quiesce() =>
        Run.Await(2 * LeaseMillisecondsMax * Second / 1000, () => Hosts.All(static host => host.Node?.Locks.HasLongLeases != true));
}

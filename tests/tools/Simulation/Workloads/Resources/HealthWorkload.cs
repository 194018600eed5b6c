using Membership.Failover;
using Membership.KeeperContract;
using Membership.Simulation.Plans;
using Membership.Simulation.Runs;
using Membership.Supervision;
using Membership.Virtual;

namespace Membership.Simulation.Workloads;

/// <summary>Programs, health checks, connectivity probes and state disks fail, and keepers give wrong readiness reports.</summary>
/// <remarks>The last readiness reports stay. They must neither keep a service down nor make it move forever (I52).</remarks>
internal sealed class HealthWorkload(SimulationRun run) : Workload(run)
{
    private static readonly string Optional = new ResourceProbe(["ping", "router"]) { Weight = 2, Tolerance = 1 }.ToString();
    private static readonly string Required = new ResourceProbe(["ping", "storage"]) { Weight = ResourceProbe.RequiredWeight }.ToString();
    private static readonly string[] Names = [ResourceWorkload.Database, "backup", "vip", "web"];

    private readonly Dictionary<(SimulatedHost, string Probe), long> _probeFailsUntil = [];

    public override SimulatedClusterOptions Configure(SimulatedClusterOptions options) => options with
    {
        Resources =
        [
            .. options.Resources.Select(spec => !Names.Contains(spec.Name) ? spec : spec with
            {
                Probes = spec.With is null && Settings.Flag($"{spec.Name}.probes", 0.6) ? [Optional, "ping", Required] : [],
                StopTimeout = Settings.Flag("short-stop-timeout", 0.4) ? TimeSpan.FromSeconds(1) : spec.StopTimeout,
            }),
        ],
    };

    public override void Prepare() => ReportProbes();

    public override void BeginFaults()
    {
        Schedule.Every("not-ready", 0.4, 8, share: 0.6, step =>
        {
            var cause = step.Pick("cause", [NotReadyCause.UnitMissing, NotReadyCause.NoCarrier]);   // the latter lowers an owner's rank
            var resources = World.InitialResources.Where(_ => step.Random.Chance(0.3));
            step.Host().ReportNotReady([.. resources.Select(spec => new NotReadyResource(spec.Name, cause))]);
        });
        Every("probe-fails", (step, host, duration) =>
            _probeFailsUntil[(host, step.Flag("required", 0.5) ? Required : Optional)] = World.Now + duration);
        Every("state-file-fails", (_, host, duration) => host.Keeper.SaveFailsUntil = World.Now + duration);
        Every("check-fails", static (step, host, duration) =>
            host.Keeper.FailChecks(step.Pick("resource", Names), ChooseHealth(step), duration));
        Every("defect", (step, host, duration) =>
        {
            var defect = new ProgramDefect(step.Time("after", 0.01, 3), step.Flag("runs-first", 0.5), step.Flag("never-stops", 0.3));
            host.Keeper.InjectDefect(step.Pick("resource", Names), defect);
            Faults.EndAfter(duration, host.Keeper.RepairPrograms);
        });
        Every("state-disk-fails", (step, host, duration) =>
        {
            var isFull = step.Flag("full", 0.5);
            host.DeliverToNode(host.DaemonGeneration, node => node.OnStateDisk(host.LocalTime, isFull, !isFull, host));
            Faults.EndAfter(duration, () =>
                host.DeliverToNode(host.DaemonGeneration, node => node.OnStateDisk(host.LocalTime, false, false, host)));
        });
        Schedule.Every("confirm-stopped", 2, 10, share: 0.5, ConfirmStopped);

        void Every(string verb, Action<Step, SimulatedHost, long> act) => Schedule.Every(verb, 5, 30, share: 0.6, step =>
            act(step, step.Flag("on-owner", 0.6) && ResourceWorkload.FindOwner(Run) is { } owner ? owner : step.Host(),
                Schedule.Limit(step.Time("for", 1, 30))));
    }

    private static Health ChooseHealth(Step step) =>
        step.Pick("as", [Health.Unhealthy, Health.NoResponse, Health.Transitioning, Health.CannotCheck]);

    /// <summary>A daemon reports its probes again after each restart, so they are repeated for as long as the run lasts.</summary>
    private void ReportProbes()
    {
        foreach (var host in Hosts)
        {
            var failed = ((string[])[Optional, Required]).Where(probe => World.Now < _probeFailsUntil.GetValueOrDefault((host, probe)))
                .ToList();
            host.FailProbes(failed.Contains(Required) ? failed : [.. failed, ResourceProbe.FormatPass(Required)]);
        }

        World.ScheduleAt(World.Now + (Second / 2), ReportProbes);
    }

    /// <summary>An operator ends a process whose stop has failed, without the keeper noticing, and confirms that.</summary>
    private void ConfirmStopped(Step step)
    {
        foreach (var host in Hosts)
        {
            foreach (var (name, number) in host.Keeper.RemoveHungProcesses())
                step.Console().SubmitOperatorCommand(new Operation.ConfirmStopped(name, host.Id, number));
        }
    }
}

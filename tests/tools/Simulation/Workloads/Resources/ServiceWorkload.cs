using Membership.Failover;
using Membership.Simulation.Plans;
using Membership.Simulation.Runs;
using Membership.Virtual;

namespace Membership.Simulation.Workloads;

/// <summary>Operators start and stop services by hand, hold them, and add and remove one, while probes are slow or hang (I51).</summary>
internal sealed class ServiceWorkload(SimulationRun run) : Workload(run)
{
    /// <summary>The resource that reloads add and remove.</summary>
    private static readonly ResourceSpec Queue = new("queue", "systemd", "{}") { Exclusive = true };

    private static readonly string[] Services = ["web", ResourceWorkload.Database, ResourceWorkload.Database, "backup", Queue.Name];

    public override SimulatedClusterOptions Configure(SimulatedClusterOptions options) => options with
    {
        Resources =
        [
            .. options.Resources.Select(spec =>
                Services.Contains(spec.Name) ? spec with { Type = Settings.Pick($"{spec.Name}.type", ["systemd", "script"]) } : spec),
        ],
    };

    public override void BeginFaults()
    {
        Every("start-by-hand", 1, StartByHand);
        Every("stop-by-hand", 0.6, step => StopByHand(Service(step)));
        Every("enable-at-boot", 0.5, step => step.Host().SetServiceEnabledAtBoot(Service(step), isEnabled: true));
        Every("hold", 0.7, Hold);
        Every("slow-probes", 0.5, step => step.Host().DelayProbes(step.Time("delay", 0.1, 4.9), Duration(step)));
        Every("hanging-probes", 0.5, step => step.Host().HangProbes(Duration(step)));
        Every("skip-probe", 0.2, step => step.Console().SubmitOperatorCommand(new Operation.SkipProbe(Service(step), step.Host().Id)));
        Every("stop-unmanaged", 0.3, step => Command(step.Console(), ResourceAction.StopUnmanaged, Service(step), step.Host().Id));

        // A reload of the resources also reloads the voters, which that workload changes by its own rules.
        if (!Run.Has("files")) Every("reload", 0.6, Reload);

        void Every(string verb, double share, Action<Step> act) => Schedule.Every(verb, 4, 40, share, act);
    }

    /// <summary>Repairs the probes, stops all unmanaged copies and gives all hosts the same resources.</summary>
    public override void EndFaults()
    {
        var file = Hosts[0].ResourceFile;
        foreach (var host in Hosts)
        {
            host.RepairProbes();
            foreach (var name in Services)
            {
                host.SetServiceEnabledAtBoot(name, isEnabled: false);
                if (host.RunsUnmanagedCopy(name)) host.StopServiceByHand(name);
            }

            if (host.ResourceFile != file) host.ReloadResources(file);
        }
    }

    private static string Service(Step step) => step.Pick("service", Services);

    private long Duration(Step step) => Schedule.Limit(step.Time("for", 0.5, 30));

    private void StopByHand(string name) => Hosts.FirstOrDefault(host => host.RunsService(name))?.StopServiceByHand(name);

    private void StartByHand(Step step)
    {
        var (host, name) = (step.Host(), Service(step));
        host.StartServiceByHand(name);
        Schedule.After(Duration(step), () => { if (host.RunsUnmanagedCopy(name)) host.StopServiceByHand(name); });
    }

    /// <summary>During half of the holds, the operator moves the service by hand.</summary>
    private void Hold(Step step)
    {
        var (console, name, duration) = (step.Console(), Service(step), Duration(step));
        Command(console, ResourceAction.Hold, name);
        Schedule.After(duration, () => Command(console, ResourceAction.Release, name));
        if (!step.Flag("moves", 0.5)) return;
        var target = step.Host("to");
        Schedule.After(step.Random.Between(0, duration), () =>
        {
            StopByHand(name);
            target.StartServiceByHand(name);
        });
    }

    /// <summary>Adds or removes a resource, which may be running already. The edit may also change a timeout or an exclusivity.</summary>
    private void Reload(Step step)
    {
        var (host, spread) = (step.Host(), Schedule.Limit(step.Time("spread", 0.5, 30, plain: 0, share: 0.3)));
        var isAdded = !host.ResourceFile.Contains(Queue);
        if (isAdded && step.Flag("already-running", 0.5)) host.StartServiceByHand(Queue.Name);
        var (changed, timeout) =
            (step.Pick("exclusive", ["none", "web", "vip"]), TimeSpan.FromSeconds(step.Pick("stop-timeout", [30, 40])));
        var isByDefault = changed == "web" && step.Flag("by-default", 0.5);
        var others = World.InitialResources.Select(spec => spec.Name is "web" or "vip"
            ? spec with
            {
                Exclusive = spec.Name == changed,
                IsProtectedByDefault = spec.Name == changed && isByDefault,
                Grace = spec.Name == changed ? null : spec.Grace,
                StopTimeout = timeout,
            }
            : spec);
        IReadOnlyList<ResourceSpec> file = isAdded ? [.. others, Queue] : [.. others];
        foreach (var each in Hosts) Schedule.After(step.Random.Between(0, spread), () => each.ReloadResources(file));
    }
}

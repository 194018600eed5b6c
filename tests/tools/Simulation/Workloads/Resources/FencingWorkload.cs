using Membership.Failover;
using Membership.KeeperContract;
using Membership.Simulation.Faults;
using Membership.Simulation.Runs;
using Membership.Virtual;

namespace Membership.Simulation.Workloads;

/// <summary>Fence devices power hosts off and watchdogs reset them (I53 to I57). A device can be slow, late, silent or wrong.</summary>
internal sealed class FencingWorkload(SimulationRun run) : Workload(run)
{
    public override SimulatedClusterOptions Configure(SimulatedClusterOptions options)
    {
        var random = Settings.Stream("fence devices");
        var (deviceShare, watchdogShare) = Settings.Pick("fencing.means", ["devices", "devices", "watchdogs", "both", "some"]) switch
        {
            "devices" => (1, 0),
            "watchdogs" => (0, 0.9),
            "both" => (1, 0.9),
            _ => (0.6, 0.5),
        };
        var offWithin = TimeSpan.FromSeconds(Settings.Number("fencing.timeout", 2, 5, plain: 2));

        // The configuration check requires this delay.
        var minimumDelay = offWithin + options.TokenTimeout + options.ConsensusTimeout - options.LinkDownTimeout;
        return options with
        {
            Resources = [.. options.Resources.Select(static spec =>
                spec with { FencesOnStopFailure = spec.Name == ResourceWorkload.Database })],
            Fencing = new VirtualFencingOptions
            {
                PowerSupplyCounts = [.. Run.Nodes.Select(_ => random.Chance(deviceShare) ? random.Chance(0.7) ? 1 : 2 : 0)],
                WatchdogTimeouts = [.. Run.Nodes.Select(_ => random.Chance(watchdogShare) ? (long)random.NextLogUniform(2e9, 25e9) : 0)],
                StatusAfterPowerLoss = Settings.Pick("fencing.status-without-power", Enum.GetValues<PowerStatus>()),
                PowerOffTimeout = offWithin,
                TwoNodeFencingDelay = minimumDelay * Settings.Pick("fencing.delay-factor", [1, 1.3]),
                MaxSwitchTime = (long)(offWithin.TotalNanoseconds * Settings.Number("fencing.switch-share", 0.1, 2, plain: 0.2)),
                FalseSuccessRate = Settings.Flag("fencing.false-success", 0.3) ? 0.3 : 0,
                MaxBootTime = Settings.Time("fencing.boot-time", 0.5, 10, plain: 1),
                HungStopRate = Settings.Flag("fencing.hung-stops", 0.4) ? 0.5 : 0,
                LevelCount = Settings.Pick("fencing.levels", [1, 1, 1, 2, 3]),
                LevelFailureRate = 0.5,
                StaysOff = Settings.Flag("fencing.stays-off", 0.15),
                ForLocks = Settings.Flag("fencing.for-locks", 0.5),
                MaxLateSwitchDelay = Settings.Time("fencing.late-switch", 6, 40, plain: 0, share: 0.12),
            },
        };
    }

    public override void Prepare()
    {
        Faults.Add(new FaultKind("device-death", static fault => fault.Victim.DisableFenceDevices(fault.Duration)));
        Faults.Add(new FaultKind("fencers-fail", FailFencers) { Exclusions = 1 });
        Faults.Favour("isolate", "partition");
    }

    public override void BeginFaults()
    {
        Schedule.Every("power", 6, 40, share: 0.2, step =>
        {
            var (node, isOn) = (step.Host().Id, step.Flag("is-on", 0.5));
            if (!isOn) World.RecordFencingRequest(node);
            step.Console().SubmitOperatorCommand(new Operation.PowerCommand(node, isOn));
        });
        Schedule.Every("new-watchdog", 5, 30, share: 0.15, static step => step.Host().ReplaceWatchdog(step.Time("timeout", 5, 25)));
        Schedule.Every("locks-wait", 3, 20, share: 0.2, static step =>
        {
            var (host, areWaiting) = (step.Console(), step.Flag("begins", 0.6));
            host.DeliverToNode(host.DaemonGeneration, node => node.OnLocksWait(host.LocalTime, areWaiting, host));
        });
        Schedule.Every("query-power", 3, 20, share: 0.3, static step =>
        {
            var (console, target) = (step.Console(), step.Host());
            if (target != console && target.Outlets is not null)
                console.DeliverToNode(console.DaemonGeneration, node =>
                    node.OnPowerSaid(console.LocalTime, target.Id, target.PowerStatus, "asked", console));
        });
    }

    /// <summary>The victim is isolated. The moment it is fenced, the others lose power and what they have not stored.</summary>
    private void FailFencers(Fault fault)
    {
        NetworkFaults.IsolateFully(fault);
        var others = Hosts.Where(host => host != fault.Victim).ToList();
        if (fault.Step.Flag("disks-fail", 0.4)) fault.During(change => others.ForEach(host => host.DiskFails = change > 0));
        fault.When(() => fault.Victim.IsPoweredOffByFencing, () => HostFaults.Restart(fault, others, static host => host.LosePower()));
    }
}

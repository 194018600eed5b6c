using Membership.KeeperContract;
using Membership.Quorum;
using Membership.Totem;
using Membership.Virtual;
using static Membership.Simulation.Runs.SimulationRun;

namespace Membership.Simulation.Faults;

/// <summary>The faults of daemons, hosts, disks, keepers and the witness.</summary>
internal static class HostFaults
{
    /// <summary>How long a keeper waits for a daemon that cannot tell whether it will be restarted.</summary>
    private const long KeeperAdoptionTimeout = 10 * Second;

    private const long FreezeDetectionTime = 2 * Second;

    public static readonly FaultKind[] All =
    [
        new("crash", static fault => Stop(fault, fault.Victim.Crash)),
        new("quick-restart", RestartQuickly),
        new("leave", static fault => Stop(fault, fault.Victim.LeaveCluster)),
        new("power-loss", static fault => Stop(fault, fault.Victim.LosePower)),
        new("crash-all", static fault => StopAll(fault, static host => host.Crash())),
        new("power-cut", static fault => StopAll(fault, static host => host.LosePower())),
        new("lose-state", LoseState),
        new("expel", Expel),
        new("pause", static fault => fault.Victim.PauseDaemon(fault.Duration)) { Exclusions = 1 },
        new("pause-and-cut", PauseAndCut) { Exclusions = 1 },
        new("isolate-and-forget", IsolateAndForget) { Exclusions = 1 },
        new("slow", Slow) { Exclusions = 3 },
        new("disk-failure", static fault => fault.During(change => fault.Victim.DiskFails = change > 0)),
    ];

    public static readonly FaultKind[] OfKeepers =
    [
        new("clean-stop", static fault => Stop(fault, fault.Victim.StopCleanly)),
        new("restart", static fault => Stop(fault, fault.Victim.StopForRestart)),
        new("announced-restart", static fault => Stop(fault, () => fault.Victim.LeaveForRestart(KeeperAdoptionTimeout))),
        new("restart-and-cut", RestartAndCut) { Exclusions = 1 },
        new("pause-host", static fault => fault.Victim.PauseHost(fault.Duration)) { Exclusions = 1 },
        new("keeper-freeze", FreezeKeeper),
        new("keeper-death", KillKeeper),
        new("cut-and-frozen", CutAndFreeze) { Exclusions = 1 },
    ];

    public static readonly FaultKind[] OfWitness =
    [
        new("witness-cut", NetworkFaults.CutWitness),
        new("witness-hang", static fault => fault.Run.Witness?.StallClient(fault.Victim.NodeIndex, fault.Duration)),
        new("witness-restart", static fault =>
            fault.Run.Witness?.Restart(hasDisk: !(fault.Step.Flag("empty", 0.3) && MayLoseState(fault, null)))),
    ];

    /// <summary>Ends the victim's daemon, and later starts the next. One that has not ended by then is killed, as by systemd.</summary>
    public static void Stop(Fault fault, Action stop, long? duration = null)
    {
        var (host, generation) = (fault.Victim, fault.Victim.DaemonGeneration);
        stop();
        fault.Until(
            () =>
            {
                if (host.DaemonGeneration == generation) host.Crash();
                host.Start(hasDisk: true);
            },
            duration);
    }

    /// <summary>Stops all hosts at once, and starts them again. The victim may stay off for longer than the others.</summary>
    public static void StopAll(Fault fault, Action<SimulatedHost> stop)
    {
        var late = fault.Step.Flag("one-stays-off", 0.6) ? fault.Victim : null;
        Restart(fault, fault.Run.Hosts.Where(host => host != late), stop);
        if (late is not null) Stop(fault, () => stop(late), fault.Step.Time("outage", 0.001, 2) + fault.Duration);
    }

    public static void Restart(Fault fault, IEnumerable<SimulatedHost> hosts, Action<SimulatedHost> stop)
    {
        foreach (var host in hosts)
        {
            stop(host);
            fault.Until(() => host.Start(hasDisk: true), fault.Step.Time("outage", 0.001, 2));
        }
    }

    /// <summary>The others restart shortly before the isolated victim returns, so that it alone has a table.</summary>
    private static void IsolateAndForget(Fault fault)
    {
        NetworkFaults.IsolateFully(fault);
        fault.Until(() => Restart(fault, fault.Run.Hosts.Except([fault.Victim]), static host => host.Crash()), fault.Duration * 9 / 10);
    }

    /// <summary>The victim is isolated just after its restarted daemon has joined.</summary>
    private static void RestartAndCut(Fault fault)
    {
        var (host, view) = (fault.Victim, fault.Victim.LastRegularView);
        Stop(fault, host.StopForRestart, fault.Step.Time("outage", 0.1, 2));
        fault.When(
            () => host.LastRegularView != view && host.Node is { Resources.IsPrimary: true },
            () => fault.Until(() => NetworkFaults.IsolateFully(fault), fault.Step.Time("delay", 0.001, 0.1)));
    }

    /// <summary>The daemon returns at about the time when the others can detect its crash.</summary>
    private static void RestartQuickly(Fault fault) =>
        Stop(fault, fault.Victim.Crash, fault.Step.Time("for", 0.001, 3 * fault.Run.Options.LinkDownTimeout.TotalSeconds));

    private static void Slow(Fault fault) =>
        fault.During(change => fault.Victim.BatchDelay = change > 0 ? fault.Step.Time("delay", 0.001, 0.3) : 0);

    private static void Expel(Fault fault)
    {
        var (console, target) = (fault.Step.Console(), new ViewMember(fault.Victim.Id, fault.Victim.IncarnationId.ShortId));
        Stop(fault, () =>
            console.DeliverToNode(console.DaemonGeneration, node => node.Expel(console.LocalTime, new(target, "a client asks"), console)));
    }

    private static void FreezeKeeper(Fault fault)
    {
        var host = fault.Victim;
        host.FreezeKeeper(fault.Duration);
        if (fault.Duration <= FreezeDetectionTime || !fault.Step.Flag("noticed", 0.5)) return;
        fault.Run.Schedule.After(FreezeDetectionTime, () => WatchKeeper(host));
    }

    /// <summary>The victim wakes too soon to notice its pause, and finds a token that arrived before it was cut off.</summary>
    private static void PauseAndCut(Fault fault)
    {
        var linkDown = fault.Run.Options.LinkDownTimeout.TotalSeconds;
        var (host, pause, duration) = (fault.Victim, fault.Step.Time("pause", 0.4 * linkDown, linkDown), fault.Duration);
        host.PauseDaemon(pause);
        fault.Until(() => fault.Partition([host], duration), (long)(pause * fault.Step.Number("cut-at", 0.05, 1)));
    }

    private static void WatchKeeper(SimulatedHost host) => host.DeliverToNode(host.DaemonGeneration, node =>
    {
        node.OnKeeperFrozen(host.LocalTime, host.Keeper.IsUnavailable, host);
        if (host.Keeper.IsUnavailable) host.Keeper.RunWhenAwake(0, () => WatchKeeper(host));
    });

    private static void KillKeeper(Fault fault)
    {
        if (fault.Step.Flag("announced", 0.2)) fault.Victim.DeliverFromKeeper(new KeeperEvent.Leaving());
        fault.Victim.KillKeeper(fault.Duration, fault.Run.Faults.KillsProcesses && fault.Step.Flag("with-processes", 0.3));
    }

    /// <summary>The victim's resources keep running, and nothing on its host can stop them.</summary>
    private static void CutAndFreeze(Fault fault)
    {
        fault.Victim.FreezeKeeper(fault.Duration);
        NetworkFaults.IsolateFully(fault);
    }

    private static void LoseState(Fault fault)
    {
        var host = fault.Victim;
        host.Crash();
        fault.Until(() =>
        {
            var isLost = !host.IsRunning && MayLoseState(fault, host);

            // A host that is installed again may get an earlier release than the cluster runs.
            if (isLost && fault.Run.Schedule.AreFaultsActive && fault.Step.Flag("earlier-release", 0.3))
                host.SupportedProtocolVersion = ProtocolVersions.Newest - 1;
            host.Start(hasDisk: !isLost);
        });
    }

    private static bool MayLoseState(Fault fault, SimulatedHost? host) => fault.Run.Faults.StateLossConditions.TrueForAll(may => may(host));
}

using Membership.Quorum;
using Membership.Virtual;

namespace Membership.Simulation.Runs;

/// <summary>Begins some runs with the protocol version of an earlier release, and upgrades their nodes during the faults.</summary>
internal sealed class RollingUpgrade(SimulationRun run)
{
    /// <param name="oldest">The lowest version that has the features of all workloads.</param>
    public void InstallEarlierRelease(uint oldest)
    {
        var earlier = Enumerable.Range((int)oldest, (int)(ProtocolVersions.Newest - oldest)).Select(static version => (uint)version);
        var version = run.Settings.Pick("protocol", [.. Enumerable.Repeat(ProtocolVersions.Newest, 7), .. earlier]);
        if (version == ProtocolVersions.Newest) return;
        foreach (var host in run.Hosts.Where(host => !run.Settings.Flag($"upgraded.{host.Id}", 0.3)))
            host.SupportedProtocolVersion = version;
    }

    public void ScheduleUpgrades()
    {
        if (run.Hosts.All(IsUpgraded)) return;
        run.Schedule.Every("upgrade", 3, 20, share: 1, step =>
        {
            var host = step.Host();
            if (!Upgrade(host) || step.Time("keeper-connects-after", 0.1, 10, plain: 0, share: 0.5) is not (> 0 and var delay)) return;

            // A daemon holds back the newest version until its keeper has connected.
            var generation = host.DaemonGeneration;
            host.DeliverToNode(generation, node => node.LimitProtocolUpgrade(host.LocalTime, ProtocolVersions.Oldest, host));
            run.Schedule.After(delay, () => host.DeliverToNode(generation, node => node.LimitProtocolUpgrade(host.LocalTime, null, host)));
        });
    }

    public void Complete()
    {
        foreach (var host in run.Hosts) Upgrade(host);
    }

    private static bool IsUpgraded(SimulatedHost host) => host.SupportedProtocolVersion == ProtocolVersions.Newest;

    /// <summary>Returns true if the host's daemon has restarted with the new release.</summary>
    private static bool Upgrade(SimulatedHost host)
    {
        if (IsUpgraded(host)) return false;
        host.SupportedProtocolVersion = ProtocolVersions.Newest;
        if (!host.IsRunning) return false;
        host.Crash();
        host.Start(hasDisk: true);
        return true;
    }
}

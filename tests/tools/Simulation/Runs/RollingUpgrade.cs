using Membership.Quorum;
using Membership.Virtual;

namespace Membership.Simulation.Runs;

/// <summary>Begins some runs with the protocol version of the previous release, and upgrades their nodes during the faults.</summary>
internal sealed class RollingUpgrade(SimulationRun run)
{
    public void InstallPreviousRelease()
    {
        var version = run.Settings.Pick("protocol", [.. Enumerable.Repeat(ProtocolVersions.Newest, 7), ProtocolVersions.Oldest]);
        if (version == ProtocolVersions.Newest) return;
        foreach (var host in run.Hosts.Where(host => !run.Settings.Flag($"upgraded.{host.Id}", 0.3)))
            host.SupportedProtocolVersion = version;
    }

    public void ScheduleUpgrades()
    {
        if (run.Hosts.All(IsUpgraded)) return;
        run.Schedule.Every("upgrade", 3, 20, share: 1, step => Upgrade(step.Host()));
    }

    public void Complete()
    {
        foreach (var host in run.Hosts) Upgrade(host);
    }

    private static bool IsUpgraded(SimulatedHost host) => host.SupportedProtocolVersion == ProtocolVersions.Newest;

    private static void Upgrade(SimulatedHost host)
    {
        if (IsUpgraded(host)) return;
        host.SupportedProtocolVersion = ProtocolVersions.Newest;
        if (!host.IsRunning) return;
        host.Crash();
        host.Start(hasDisk: true);
    }
}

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

using Membership.Failover;

namespace Membership.Daemon.Telemetry;

/// <summary>
/// Produces the samples of the fencing metrics. As with the resource metrics, a node outside the primary (quorate) partition exports none.
/// </summary>
internal static class FencingSamples
{
    /// <summary>
    /// Returns, for each node, whether its fence devices respond to the local node. Devices that have not been probed yet produce no
    /// sample.
    /// </summary>
    public static IEnumerable<Sample> DeviceReachability(TelemetrySnapshot s) =>
        from machine in GetMachinesIfPrimary(s)
        from capability in machine.Capabilities
        where capability.Key == s.Identity.Self.Id && capability.Value.Reason.Length > 0
        select Sample.Create(capability.Value.DevicesRespond ? 1 : 0, MachineLabel(s, machine));

    /// <summary>Returns the number of times that each node was fenced.</summary>
    public static IEnumerable<Sample> FencingCounts(TelemetrySnapshot s) => s.Ring.Resources.State.IsPrimary
        ? s.Configuration.Nodes.Where(static node => !node.IsNonVotingMember)
            .Select(node =>
                Sample.Create(
                    GetMachinesIfPrimary(s).FirstOrDefault(machine => machine.Node == node.Id)?.RecentAttempts.Count ?? 0,
                    new Label("machine", node.Name)))
        : [];

    /// <summary>Returns the local watchdog timeout, if a watchdog is configured for this node.</summary>
    public static IEnumerable<Sample> WatchdogTimeout(TelemetrySnapshot s) =>
        s.Configuration.FindNode(s.Identity.Self.Id)?.Watchdog is null || s.Ring.Resources.State is not { IsPrimary: true } state
            ? []
            : [Sample.Create(state.Fencing.FirstOrDefault(machine => machine.Node == s.Identity.Self.Id)?.Watchdog.TotalSeconds ?? 0)];

    private static IReadOnlyList<NodeFencingState> GetMachinesIfPrimary(TelemetrySnapshot s) =>
        s.Ring.Resources.State is { IsPrimary: true } state ? state.Fencing : [];

    private static Label MachineLabel(TelemetrySnapshot s, NodeFencingState machine) => new("machine", s.Configuration.NameOf(machine.Node));
}

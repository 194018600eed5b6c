using Membership.Failover;
using Membership.Failover.Activity;

namespace Membership.ActivitySearch;

/// <summary>Probes. One sees the host at the moment at which it begins, and on a lagging node it is answered any time later.</summary>
internal static class ProbeSteps
{
    public static void AddEnabled(World world, int node, List<Step> steps)
    {
        var host = world.Hosts[node];
        if (host.View == 0) return;
        if (host.Probe is not null)
        {
            if (host.Outbox.Length == 0) steps.Add(new Step(StepKind.AnswerProbe, node));
        }
        else if (Observe(world, node) is { } probe
            && (host.IsLagging || probe.IsActive || IsWanted(host.TableVersion, node, probe.Instance)))
        {
            steps.Add(new Step(StepKind.BeginProbe, node));
        }
    }

    public static bool IsWanted(TableVersion version, int node, int index) =>
        version.Find(index) is { } instance && ProbeEvidence.GetProbeWantedFrom(version.Table, instance, NodeSets.Id(node)) is not null;

    /// <summary>Returns what a probe finds now, or null if the keeper cannot probe the instance.</summary>
    public static PendingProbe? Observe(World world, int node)
    {
        var host = world.Hosts[node];
        if (!world.Scenario.CanProbe || host.IsFrozen || host.HasDeparted) return null;
        if (world.GetDefinition(host.TableVersion.IsReloaded) is not { } definition || host.Holdings[definition.Instance].Exists)
            return null;
        var isActive = host.Copies[definition.Service] != Copy.None;
        return new PendingProbe(host.TableVersion.Table.Position, definition.Instance, definition.Service, isActive);
    }

    public static Operation.ProbeReport ToReport(PendingProbe? probe) => probe switch
    {
        null => new(default, [], []),
        { IsActive: true } => new(probe.BeganAt, [], [Definition.Names[probe.Instance]]),
        _ => new(probe.BeganAt, [Definition.Names[probe.Instance]], []),
    };

    public static void Answer(World world, int node)
    {
        var host = world.Hosts[node];
        var probe = host.Probe;
        host.Probe = null;
        world.Order(node, table => ProbeEvidence.OnProbe(table, NodeSets.Id(node), ToReport(probe)));

        // A late answer may be about a copy that has been stopped and started again since.
        if (probe is { IsActive: true } && !host.IsLagging && world.IsSound(node) && host.WriteOff == WriteOff.None
            && host.Copies[probe.Service] is Copy.Unnoticed or Copy.Due)
            host.Copies[probe.Service] = world.GetCoverage(node);
    }
}

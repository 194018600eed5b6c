using Membership.Failover.Lifecycle;

namespace Membership.Failover.Table;

/// <summary>Plays the keepers' part for resources with roles in a <see cref="TableSimulation"/>.</summary>
internal static class CopySimulation
{
    /// <summary>A copy may stop and start, and each of the two has three phases.</summary>
    public const int RoundsPerCopy = 6;

    /// <summary>Completes notifications and preparations, and lets restarted copies report as before. Returns true on a change.</summary>
    public static bool CompleteOneRound(InstanceCatalog catalog)
    {
        var (table, hasChanged) = (catalog.CopyTable, false);
        foreach (var (name, transition) in table.Transitions.Where(static pair => pair.Value.Awaited.Count > 0).ToList())
            (table.Transitions[name], hasChanged) = (transition with { Awaited = [] }, true);
        foreach (var copy in catalog.Entries.Where(
            static entry => entry is { Spec: { Replication: not null, CopyOf: not null }, IsRunning: true }))
        {
            var node = copy.Spec.Only[0];
            var reports = table.Reports.GetValueOrDefault(node, []);
            var earlier = reports.FirstOrDefault(report => report.Name == copy.Spec.CopyOf);
            if (earlier is { Switchover.NeedsPreparation: false } && earlier.StartNumber == copy.StartNumber) continue;
            var report = (earlier ?? AssumeReport(catalog, copy)) with { StartNumber = copy.StartNumber };
            report = report with { Switchover = report.Switchover with { NeedsPreparation = false } };
            (table.Reports[node], hasChanged) = ([.. reports.Where(other => other.Name != report.Name), report], true);
        }

        return hasChanged;
    }

    /// <summary>A copy that is not running now is assumed to have kept its data, and to get a score from its agent.</summary>
    private static CopyReport AssumeReport(InstanceCatalog catalog, InstanceEntry copy)
    {
        var record = catalog.CopyTable.Records.GetValueOrDefault(copy.Spec.ConfiguredName)?.Record;
        return new CopyReport(copy.Spec.ConfiguredName, 0, CopyState.Idle)
        {
            Identity = record?.InSync.FirstOrDefault(each => each.Node == copy.Spec.Only[0]).Identity ?? 0,
            Branch = record?.Branch ?? 0,
            IsUsable = true,
            Score = copy.Spec.Capabilities.KeepsInSyncSet ? null : 1,
        };
    }
}

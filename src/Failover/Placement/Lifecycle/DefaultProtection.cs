using Membership.Failover.Activity;
using Membership.Links;

namespace Membership.Failover.Lifecycle;

/// <summary>Decides when a service that is protected by default becomes exclusive (invariant I121).</summary>
/// <remarks>
/// An ordinary service may have a copy on every node, as a web server has that starts at boot. Those copies would block the failover of an
/// exclusive one, and so would a node that cannot be probed. An existing service therefore stays ordinary until neither is the case.
/// </remarks>
internal static class DefaultProtection
{
    /// <summary>Returns a resource of a new configuration as the table takes it over.</summary>
    /// <param name="spec">The resource in the file.</param>
    /// <param name="before">Its entry in the table, also under a former name; null for a new resource.</param>
    public static ResourceSpec Admit(ResourceSpec spec, InstanceEntry? before) =>
        spec.IsProtectedByDefault && before is { Spec.Exclusive: false } && (!before.Activity.IsNew || before.Activity.MayBeGranted)
            ? spec with { Exclusive = false }
            : spec;

    /// <summary>Makes the services exclusive that wait for nothing any more.</summary>
    public static void Advance(InstanceCatalog catalog)
    {
        HashSet<InstanceEntry>? due = null;
        foreach (var entry in catalog.Entries)
        {
            if (entry.Spec.AwaitsProtection && HasNoSurplusCopy(catalog.Activity.Nodes, entry)) (due ??= []).Add(entry);
        }

        if (due is null) return;
        foreach (var entry in due) catalog.Activity.Define(entry.Name, InstanceCatalog.GetTraits(Protect(entry)), isRedefined: false);
        catalog.Load([.. catalog.Entries.Select(entry => (due.Contains(entry) ? Protect(entry) : entry.Spec, entry.Record))]);

        static ResourceSpec Protect(InstanceEntry entry) => entry.Spec with { Exclusive = true };
    }

    /// <summary>Returns true if the service stays ordinary until a probe on the node has found no copy.</summary>
    public static bool AwaitsProbe(InstanceEntry entry, NodeId node) =>
        entry.Spec is { AwaitsProtection: true, CanProbe: true } && entry.Spec.MayRunOn(node)
        && !entry.Activity.ProbedInView.Contains(node) && !ProbeEvidence.IsRunUnderGrant(entry.Activity, node);

    private static bool HasNoSurplusCopy(NodeEvidence nodes, InstanceEntry entry) =>
        entry.Activity is { IsRemoved: false, Doubts.Count: 0, Grants.Count: <= 1 }
        && nodes.AllNodes.All(node => !entry.Spec.MayRunOn(node) || nodes.ConfirmedDown.Contains(node) || nodes.RunsNoResources(node)
            || (nodes.IsAnswering(node) && !AwaitsProbe(entry, node)));
}

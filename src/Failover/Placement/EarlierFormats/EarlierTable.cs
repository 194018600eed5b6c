using Membership.Failover.Activity;
using Membership.Failover.Fencing;
using Membership.Failover.Lifecycle;
using Membership.Failover.Planner;
using Membership.Failover.Table;
using Membership.Links;

namespace Membership.Failover.EarlierFormats;

/// <summary>A resource in a table of protocol versions 0 to 3.</summary>
internal sealed class EarlierResource(ResourceSpec spec)
{
    public ResourceSpec Spec => spec;

    /// <summary>The operator's intent.</summary>
    public InstanceRecord Record { get; } = new() { PlacedBy = PlacementCause.AlreadyRunning };

    public bool IsHeld { get; set; }

    public bool IsRemoved { get; set; }

    public bool IsNew { get; set; }

    /// <summary>The nodes that may still be running the resource, including its last holder.</summary>
    public IReadOnlyList<NodeId> LostWith { get; set; } = [];
}

/// <summary>The contents of a table of protocol versions 0 to 3, and their conversion.</summary>
/// <param name="Digest">The digest of the active configuration.</param>
/// <param name="Standby">The nodes in standby.</param>
/// <param name="Nodes">The confirmations, restart leases and absences.</param>
/// <param name="Resources">The resources, in table order.</param>
/// <param name="Fencing">The fencing records.</param>
internal sealed record EarlierTable(
    ulong Digest, IReadOnlyList<NodeId> Standby, NodeEvidence Nodes, IReadOnlyList<EarlierResource> Resources, FencingRecords Fencing)
{
    /// <summary>Returns the equivalent current state, which takes over the parts of this table. It starts and stops nothing.</summary>
    public TableState Convert()
    {
        Nodes.HaveHadGrants.UnionWith(Resources.SelectMany(static resource => resource.LostWith));
        var activity = new ActivityTable(Nodes);
        foreach (var resource in Resources) activity.Add(ConvertActivity(resource));

        // The copy drops the records that have no content. These versions recorded the beginning of an orderly stop as a clean
        // departure, whether or not everything then stopped.
        var fencing = Fencing.Copy();
        foreach (var (node, record) in fencing.Nodes) record.HasLeftCleanly &= !Nodes.HaveHadGrants.Contains(node);

        var state = new TableState(new InstanceCatalog(activity), new FencingState(fencing)) { Digest = Digest };
        state.Standby.UnionWith(Standby);
        state.Catalog.Load([.. Resources.Select(static resource => (resource.Spec, resource.Record))]);
        return state;
    }

    /// <summary>Every node that the resource was lost with gets a lost grant.</summary>
    private InstanceActivity ConvertActivity(EarlierResource resource)
    {
        var isExclusive = resource.Spec.Exclusive;
        var instance = new InstanceActivity(resource.Spec.Name, InstanceCatalog.GetTraits(resource.Spec))
        {
            IsHeld = resource.IsHeld,
            IsRemoved = resource.IsRemoved,
            IsNew = resource.IsNew,
        };
        foreach (var node in resource.LostWith)
        {
            // Without a restart lease, these versions kept a lost node only for a resource that was exclusive when it was lost.
            var wasExclusive = isExclusive || !Nodes.RestartLeases.ContainsKey(node);
            instance.SetDoubt(new Doubt(node, DoubtCause.LostGrant, default) { IsExclusiveInKeeper = wasExclusive });
        }

        return instance;
    }
}

using Membership.Failover.Activity;
using Membership.Failover.Planner;
using Membership.Links;

namespace Membership.Failover.Lifecycle;

/// <summary>How one instance stands on another on the same node. In each case it stops first, and pins the other during a hold.</summary>
internal enum EdgeKind
{
    /// <summary><c>with</c> or <c>with_copy</c>. It runs only while the other does.</summary>
    Requires,

    /// <summary>
    /// It stops whenever the other has to: it stood on an instance that was removed or redefined since, or starts <c>after</c> a member of
    /// its own group that cannot stop while it is in use.
    /// </summary>
    Uses,

    /// <summary><c>same_node_as</c>, or any other <c>after</c>. It does not stop for the other.</summary>
    Follows,
}

/// <summary>An edge, with the instance at its other end.</summary>
internal readonly record struct Edge(InstanceEntry Other, EdgeKind Kind);

/// <summary>The one graph of what stands on what. Stops, holds, the grace and fencing all read it. It has no cycles.</summary>
/// <remarks>
/// The edges of configured instances follow the active file. A replaced instance keeps its edges until it has stopped, and one on hold
/// until its release.
/// </remarks>
internal readonly struct DependencyGraph(InstanceCatalog catalog)
{
    /// <summary>Returns the instances on which an instance stands directly if it runs on the node.</summary>
    public IEnumerable<Edge> ListSupports(InstanceEntry entry, NodeId node)
    {
        var instance = entry.Instance;
        if (instance.Leader is { } leader) yield return new Edge(catalog[leader], GetColocationKind(instance));
        foreach (var clone in instance.RequiredClones)
        {
            if (clone.FindCopyOn(node) is { } copy) yield return new Edge(catalog[copy], EdgeKind.Requires);
        }

        foreach (var former in instance.FormerSupports)
        {
            if (IsStillUsed(entry, catalog[former])) yield return new Edge(catalog[former], EdgeKind.Uses);
        }

        foreach (var earlier in instance.Dependencies) yield return new Edge(catalog[earlier], GetOrderKind(instance, earlier));
        foreach (var clone in instance.CloneDependencies)
        {
            if (clone.FindCopyOn(node) is { } copy) yield return new Edge(catalog[copy], EdgeKind.Follows);
        }
    }

    /// <summary>Returns the instances that stand directly on an instance if they run on the node.</summary>
    public IEnumerable<Edge> ListDependents(InstanceEntry entry, NodeId node)
    {
        var instance = entry.Instance;
        foreach (var follower in instance.Followers) yield return new Edge(catalog[follower], GetColocationKind(follower));
        foreach (var dependent in instance.Clone is { } clone && clone.FindCopyOn(node) == instance ? clone.Dependents : [])
        {
            if (dependent.MayRunOn(node) || catalog[dependent].Holder == node) yield return new Edge(catalog[dependent], EdgeKind.Requires);
        }

        foreach (var dependent in instance.FormerDependents)
        {
            if (IsStillUsed(catalog[dependent], entry)) yield return new Edge(catalog[dependent], EdgeKind.Uses);
        }

        foreach (var later in instance.Successors) yield return new Edge(catalog[later], GetOrderKind(later, instance));
    }

    /// <summary>Returns an instance and all that stand on it on the node, directly or through others.</summary>
    /// <param name="entry">The instance.</param>
    /// <param name="node">The node.</param>
    /// <param name="weakest">The weakest kind of edge to follow.</param>
    public List<InstanceEntry> CollectDependents(InstanceEntry entry, NodeId node, EdgeKind weakest)
    {
        var graph = this;
        return Collect(entry, node, weakest, each => graph.ListDependents(each, node));
    }

    /// <summary>Returns an instance and all on which it stands on the node, directly or through others.</summary>
    /// <inheritdoc cref="CollectDependents" path="/param"/>
    public List<InstanceEntry> CollectSupports(InstanceEntry entry, NodeId node, EdgeKind weakest)
    {
        var graph = this;
        return Collect(entry, node, weakest, each => graph.ListSupports(each, node));
    }

    /// <summary>An instance stops only after those that stand on it, so one of them that does not stop keeps it on the node.</summary>
    public bool CannotLeave(InstanceEntry entry, NodeId node) =>
        CollectDependents(entry, node, EdgeKind.Follows).Exists(each => each.Activity.FindGrant(node) is { } grant
            && (grant.RequestsFencing || grant.Phase == GrantPhase.StopFailed));

    /// <summary>Returns each unheld instance that must stay because one on hold stands on it, with that one.</summary>
    public Dictionary<InstanceEntry, InstanceEntry> FindPins()
    {
        Dictionary<InstanceEntry, InstanceEntry> pins = [];
        foreach (var held in catalog.Entries)
        {
            if (!held.Activity.IsHeld) continue;
            var nodes = held.Activity.GetNodesInDoubt(DoubtCause.Unmanaged);
            var ownNode = held.Activity.ActiveGrant is { IsStopping: false } grant ? grant.Node : held.Record.HeldOn;
            foreach (var node in ownNode is { } own ? nodes.Append(own) : nodes)
            {
                foreach (var support in CollectSupports(held, node, EdgeKind.Follows))
                {
                    if (support.Activity is { IsHeld: false, ActiveGrant.IsStopping: false } && support.Holder == node)
                        pins.TryAdd(support, held);
                }
            }
        }

        return pins;
    }

    /// <summary>Adds the edges that the records remember. An edge that would close a cycle with newer ones is left out.</summary>
    public static void LinkFormerSupports(InstanceCatalog catalog)
    {
        foreach (var entry in catalog.Entries)
        {
            foreach (var support in entry.Record.FormerSupports.Select(catalog.Find).OfType<InstanceEntry>())
            {
                if (Reaches(support.Instance, entry.Instance, includesFormer: true, [])) continue;
                entry.Instance.FormerSupports.Add(support.Instance);
                support.Instance.FormerDependents.Add(entry.Instance);
            }
        }
    }

    /// <summary>Returns true if the active file puts one instance on top of another, directly or through others.</summary>
    public static bool IsConfiguredOn(InstanceEntry entry, InstanceEntry support) =>
        Reaches(entry.Instance, support.Instance, includesFormer: false, []);

    private static bool Reaches(Instance from, Instance to, bool includesFormer, HashSet<Instance> seen) =>
        from == to || (seen.Add(from) && from.RequiredClones.Concat(from.CloneDependencies).SelectMany(static clone => clone.Copies)
            .Concat(from.Dependencies).Concat(includesFormer ? from.FormerSupports : []).Append(from.Leader).OfType<Instance>()
            .Any(next => Reaches(next, to, includesFormer, seen)));

    /// <summary>A path leads through any required instance, and through others only where they may be running.</summary>
    private static List<InstanceEntry> Collect(
        InstanceEntry first, NodeId node, EdgeKind weakest, Func<InstanceEntry, IEnumerable<Edge>> listEdges)
    {
        List<InstanceEntry> found = [first];
        HashSet<InstanceEntry> seen = [first];
        for (var i = 0; i < found.Count; i++)
        {
            foreach (var (other, kind) in listEdges(found[i]))
            {
                var isOnNode = other.Activity.FindGrant(node) is not null || other.Activity.HasDoubt(node, DoubtCause.LostGrant);
                if (kind <= weakest && (kind == EdgeKind.Requires || isOnNode) && seen.Add(other)) found.Add(other);
            }
        }

        return found;
    }

    private static bool IsStillUsed(InstanceEntry dependent, InstanceEntry support) =>
        dependent.Record.FormerSupports.Contains(support.Name)
        && (dependent.Activity.IsRemoved || support.Activity.IsReplaced || dependent.Activity.IsHeld);

    private static EdgeKind GetColocationKind(Instance follower) => follower.IsIndependent ? EdgeKind.Follows : EdgeKind.Requires;

    private static EdgeKind GetOrderKind(Instance later, Instance earlier) =>
        earlier is { Clone: null, Spec.Capabilities.AwaitsStopAfterFailure: true } && later.FindHead() == earlier.FindHead()
            ? EdgeKind.Uses
            : EdgeKind.Follows;
}

using Membership.Failover.Activity;
using Membership.Links;

namespace Membership.Failover.Lifecycle;

/// <summary>Relates mounts to the services that use them, so that a running service began after its present mounts (I89).</summary>
internal readonly struct MountOrder(InstanceCatalog catalog)
{
    /// <summary>Returns the mounts on which an instance stands on the node, directly or through others.</summary>
    public IEnumerable<InstanceEntry> ListMounts(InstanceEntry entry, NodeId node)
    {
        if (entry.Instance.StandsOnNothing) return [];
        var graph = new DependencyGraph(catalog);
        return Walk(entry, user => graph.ListSupports(user, node).Where(edge => IsNeeded(user, edge)))
            .Where(static each => each.Spec.MayBeMount);

        // A support of an earlier configuration counts only while it is still there.
        bool IsNeeded(InstanceEntry user, Edge edge) => edge.Kind == EdgeKind.Requires
            || user.Instance.Dependencies.Contains(edge.Other.Instance) || edge.Other.Activity.FindGrant(node) is not null;
    }

    /// <summary>Returns the instances that would stand on this one on the node, except addresses, which use no files.</summary>
    /// <remarks>The followers of a primary role do not use a secondary.</remarks>
    public IEnumerable<InstanceEntry> ListUsers(InstanceEntry entry, NodeId node)
    {
        var graph = new DependencyGraph(catalog);
        return Walk(entry, each => graph.ListDependents(each, node).Where(edge => !IsPrimaryElsewhere(edge.Other)))
            .Where(static user => !user.Spec.Capabilities.IsAddress);

        bool IsPrimaryElsewhere(InstanceEntry user) => user.Spec.IsPrimaryRole && user.Holder != node;
    }

    /// <summary>Returns the users that a probe has found on the node, or that have a grant there and were not seen stopped.</summary>
    public IEnumerable<InstanceEntry> ListRunningUsers(InstanceEntry entry, NodeId node) => ListUsers(entry, node).Where(
        user => user.Activity.FindGrant(node) is { Phase: not GrantPhase.Reserved }
            ? user.Observe(node) != Observation.Inactive
            : user.Observe(node) == Observation.Active);

    /// <summary>Returns why a mount must not start beneath its users yet, or null. One that is already active is only adopted.</summary>
    public StartWait? FindWait(InstanceEntry mount, NodeId node)
    {
        if (mount.Observe(node) == Observation.Active || ListRunningUsers(mount, node).ToList() is not [.., var last] users) return null;
        return mount.Activity.HasDoubt(node, DoubtCause.NotProbed)
            ? new StartWait(WaitKind.Refused, new Refusal(RefusalKind.Doubted, node, DoubtCause.NotProbed))
            : new StartWait(WaitKind.Dependent, Node: node, Other: (users.Find(static user => user.Activity.IsHeld) ?? last).Name);
    }

    /// <summary>Returns the services that have to stop on a node so that a mount can start. None has to while a hold blocks it.</summary>
    public HashSet<(InstanceEntry User, NodeId Node)> FindUsersToStop()
    {
        HashSet<(InstanceEntry, NodeId)> found = [];
        foreach (var mount in catalog.Entries)
        {
            if (mount is not { IsWaiting: true, Spec.MayBeMount: true, Wish.Target: { } node }
                || StartConditions.FindWait(catalog, mount, node) is not { Kind: WaitKind.Dependent })
                continue;
            var users = ListRunningUsers(mount, node).ToList();
            if (!users.Exists(static user => user.Activity.IsHeld)) found.UnionWith(users.Select(user => (user, node)));
        }

        return found;
    }

    private static IEnumerable<InstanceEntry> Walk(InstanceEntry first, Func<InstanceEntry, IEnumerable<Edge>> listEdges)
    {
        Queue<InstanceEntry> pending = new([first]);
        HashSet<InstanceEntry> seen = [first];
        while (pending.TryDequeue(out var next))
        {
            foreach (var (other, kind) in listEdges(next))
            {
                if (kind == EdgeKind.Follows || !seen.Add(other)) continue;
                pending.Enqueue(other);
                yield return other;
            }
        }
    }
}

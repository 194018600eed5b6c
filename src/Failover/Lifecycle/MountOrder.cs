using Membership.Failover.Activity;
using Membership.Links;

namespace Membership.Failover.Lifecycle;

/// <summary>Relates mounts to the services that use them, so that a running service began after its present mounts (I89).</summary>
internal readonly struct MountOrder(InstanceCatalog catalog)
{
    /// <summary>Returns the mounts on which an instance stands on the node, directly or through others.</summary>
    public IEnumerable<InstanceEntry> ListMounts(InstanceEntry entry, NodeId node) => entry.Instance.StandsOnNothing
        ? []
        : new DependencyGraph(catalog).CollectSupports(entry, node, EdgeKind.Uses).Skip(1).Where(static each => each.Spec.MayBeMount);

    /// <summary>Returns the instances that would stand on this one on the node, except addresses, which use no files.</summary>
    public IEnumerable<InstanceEntry> ListUsers(InstanceEntry entry, NodeId node)
    {
        Queue<InstanceEntry> pending = new([entry]);
        HashSet<InstanceEntry> seen = [entry];
        while (pending.TryDequeue(out var next))
        {
            foreach (var (user, kind) in new DependencyGraph(catalog).ListDependents(next, node))
            {
                if (kind == EdgeKind.Follows || !seen.Add(user)) continue;
                pending.Enqueue(user);
                if (!user.Spec.Capabilities.IsAddress) yield return user;
            }
        }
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
        foreach (var mount in catalog.UsesObservations ? catalog.Entries : [])
        {
            if (mount is not { IsWaiting: true, Spec.MayBeMount: true, Wish.Target: { } node }
                || StartConditions.FindWait(catalog, mount, node) is not { Kind: WaitKind.Dependent })
                continue;
            var users = ListRunningUsers(mount, node).ToList();
            if (!users.Exists(static user => user.Activity.IsHeld)) found.UnionWith(users.Select(user => (user, node)));
        }

        return found;
    }
}

using Membership.Failover;

namespace Membership.Requests;

/// <summary>Follows the <c>with</c> relations between resources. A group has one head, whose node all other members follow.</summary>
public sealed class ColocationGroups(IReadOnlyList<ResourceStatus> resources)
{
    private readonly Dictionary<string, ResourceStatus> _byName = resources.ToDictionary(static resource => resource.Spec.Name);
    private readonly ILookup<string?, ResourceStatus> _followers = resources.ToLookup(static resource => resource.Spec.With);

    /// <summary>Returns the head of a resource's group, which is the resource itself if it has no <c>with</c>.</summary>
    public ResourceStatus FindHead(ResourceStatus resource) => ListPathToHead(resource).Last();

    /// <summary>Returns a resource, the one that it runs with, and so on up to the head.</summary>
    public IEnumerable<ResourceStatus> ListPathToHead(ResourceStatus resource)
    {
        for (var next = resource; next is not null; next = next.Spec.With is { } leader ? _byName.GetValueOrDefault(leader) : null)
            yield return next;
    }

    /// <summary>Returns the resources that run with a resource, directly or through others, each after its leader.</summary>
    public IEnumerable<ResourceStatus> ListFollowers(ResourceStatus leader) => ListFollowers(leader, static _ => true);

    /// <summary>Returns the followers that stop and start with a resource. One on hold does not, and neither do its own.</summary>
    public IEnumerable<ResourceStatus> ListRunningFollowers(ResourceStatus leader) => ListFollowers(leader, IsRunningFreely);

    /// <summary>Returns the running followers that a restart takes along. Those with <c>same_node_as</c> keep running.</summary>
    public IEnumerable<ResourceStatus> ListRestartingFollowers(ResourceStatus leader) =>
        ListFollowers(leader, static follower => IsRunningFreely(follower) && !follower.Spec.IsIndependent);

    private static bool IsRunningFreely(ResourceStatus resource) =>
        resource is { State: ResourceState.Running, IsHeld: false, IsStopped: false };

    private IEnumerable<ResourceStatus> ListFollowers(ResourceStatus leader, Func<ResourceStatus, bool> isIncluded) =>
        ListDirectFollowers(leader).Where(isIncluded).SelectMany(follower => ListFollowers(follower, isIncluded).Prepend(follower));

    /// <summary>The followers of a copy are the resources that use it on its node.</summary>
    private IEnumerable<ResourceStatus> ListDirectFollowers(ResourceStatus leader) => leader is { Spec.CopyOf: { } clone, Owner: { } node }
        ? resources.Where(resource => resource.Owner == node && resource.Spec.WithCopy.Contains(clone))
        : _followers[leader.Spec.Name];
}

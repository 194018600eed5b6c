using Membership.Links;

namespace Membership.Failover;

/// <summary>Finds the copies of a resource that the cluster did not start.</summary>
public static class UnmanagedCopies
{
    /// <summary>
    /// Returns the nodes that run such a copy, in ascending order. Unlike <see cref="ResourceStatus.UnmanagedOn"/>, this includes the node
    /// that is shown as the owner of a held or stopped resource that someone started by hand.
    /// </summary>
    public static IReadOnlyList<NodeId> FindNodes(ResourceStatus resource) =>
        resource is { State: ResourceState.Running, Code: ReasonCodes.Unmanaged, Owner: { } owner }
            ? [.. resource.UnmanagedOn.Union([owner]).Order()]
            : resource.UnmanagedOn;
}

using Membership.V1;

namespace Membership.Client;

/// <summary>Determines whether a resource has reached the state that the cluster wants.</summary>
internal static class ResourceConvergence
{
    /// <summary>Returns whether a table includes the change at the given log position.</summary>
    public static bool IncludesChange(ResourceTable table, ulong era, ulong place) =>
        table.Era > era || (table.Era == era && table.Place >= place);

    /// <summary>
    /// Returns whether a resource will not change further by itself: it has reached its target, is on hold, has failed, needs an
    /// operator, or is stopped but runs outside the cluster's control.
    /// </summary>
    public static bool IsSettled(ResourceStatus resource) =>
        resource.Held || resource.NeedsOperator || resource.State is ResourceState.Failed || HasReachedTarget(resource)
        || (resource is { Stopped: true, State: ResourceState.Running } && resource.UnmanagedOn.Contains(resource.Owner));

    /// <summary>Like <see cref="IsSettled"/>, but a resource has not settled while the restart that the change asks for is due.</summary>
    public static bool IsSettledAfter(ActOnResourceResponse change, ResourceStatus resource) =>
        IsSettled(resource) && (!IsRestartDue(change, resource) || resource.Held || resource.NeedsOperator);

    /// <summary>Returns whether a resource is still running as before a restart. It does so until its followers have stopped.</summary>
    public static bool IsRestartDue(ActOnResourceResponse change, ResourceStatus resource) =>
        resource.State is ResourceState.Running && change.HoldsBeforeRestart.TryGetValue(resource.Name, out var before)
        && resource.Hold <= before;

    /// <summary>Returns whether a resource is running on its target node, or is stopped as intended.</summary>
    public static bool HasReachedTarget(ResourceStatus resource) => resource.State switch
    {
        ResourceState.Running => resource.Owner == resource.Wanted,
        ResourceState.Backup => resource.Owner == 0 || resource.Owner == resource.Wanted,
        ResourceState.Stopped => resource.Wanted == 0,
        _ => false,
    };
}

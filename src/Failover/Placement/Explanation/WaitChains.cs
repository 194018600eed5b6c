namespace Membership.Failover.Explanation;

/// <summary>
/// Follows each chain of waits between instances to its end, so that the advice names the instance that must be repaired.
/// </summary>
internal static class WaitChains
{
    /// <summary>Replaces the instance for which each one waits directly by the root of its chain, and adds that root's trouble.</summary>
    public static List<ResourceStatus> Resolve(List<ResourceStatus> resources)
    {
        if (resources.TrueForAll(static resource => resource.RootCause is null)) return resources;
        var byName = resources.ToDictionary(static resource => resource.Spec.Name);
        Dictionary<string, (ResourceStatus Root, bool IsStuck)> chains = [];
        return resources.ConvertAll(resource => resource.RootCause is null ? resource : AddRoot(resource, Follow(resource)));

        (ResourceStatus Root, bool IsStuck) Follow(ResourceStatus resource)
        {
            // The first entry ends a circle, as when two instances wait for each other's nodes.
            var own = (resource, IsStuck(resource));
            if (resource.RootCause is { } next && chains.TryAdd(resource.Spec.Name, own) && Follow(byName[next]) is var (root, isStuck))
                chains[resource.Spec.Name] = (root, isStuck || resource.NeedsOperator);
            return chains.GetValueOrDefault(resource.Spec.Name, own);
        }
    }

    /// <summary>Returns true if whatever waits for this resource waits for an operator.</summary>
    private static bool IsStuck(ResourceStatus resource) => resource
        is { NeedsOperator: true } or { IsStopped: true, State: ResourceState.Stopped } or { Code: ReasonCodes.KeptForHold }
        or ({ IsHeld: true, IsForgotten: false } and not { State: ResourceState.Running, IsRemoved: false });

    private static ResourceStatus AddRoot(ResourceStatus resource, (ResourceStatus Root, bool IsStuck) chain)
    {
        var (root, isStuck) = chain;
        if (root.Spec.Name == resource.Spec.Name) return resource with { RootCause = null };
        var isTroubled = isStuck || root.Code is ReasonCodes.FailedAndStopping or ReasonCodes.ChangeDeferred;
        return resource with
        {
            RootCause = root.Spec.Name,
            NeedsOperator = resource.NeedsOperator || isStuck,
            Reason = isTroubled ? $"{resource.Reason}; the cause is {root.Spec.Name}: {root.Reason}" : resource.Reason,
        };
    }
}

using Membership.Quorum;

namespace Membership.Failover.Outlooks;

/// <summary>Follows each chain of waits between instances to its end, whose deadline or remedies apply to the whole chain.</summary>
internal static class WaitChains
{
    /// <summary>Replaces the instance for which each one waits directly by the root of its chain, and adds that root's trouble.</summary>
    public static List<ResourceStatus> Resolve(List<ResourceStatus> resources)
    {
        if (resources.TrueForAll(static resource => resource.RootCause is null)) return resources;
        var byName = resources.ToDictionary(static resource => resource.Spec.Name);
        Dictionary<string, (ResourceStatus Root, Outlook Outlook)> chains = [];
        return resources.ConvertAll(resource => resource.RootCause is null ? resource : AddRoot(resource, Follow(resource)));

        (ResourceStatus Root, Outlook Outlook) Follow(ResourceStatus resource)
        {
            // The first entry ends a circle, as when two instances wait for each other's nodes.
            var own = (resource, resource.Outlook);
            if (resource.RootCause is { } next && chains.TryAdd(resource.Spec.Name, own) && Follow(byName[next]) is var (root, outlook))
                chains[resource.Spec.Name] = (root, Combine(resource.Outlook, GetOutlookForWaiters(byName[next], outlook)));
            return chains.GetValueOrDefault(resource.Spec.Name, own);
        }
    }

    /// <summary>A resource that is idle, or whose stop is refused, keeps the others waiting although it does not wait itself.</summary>
    private static Outlook GetOutlookForWaiters(ResourceStatus awaited, Outlook outlook)
    {
        var isKept = awaited is { IsHeld: true, IsForgotten: false } and not { State: ResourceState.Running, IsRemoved: false };
        if ((isKept ? awaited.Spec.Name : awaited.Code == ReasonCodes.KeptForHold ? awaited.PinnedBy : null) is { } held)
            return new Outlook.Needs([.. outlook.Remedies, new Remedy(RemedyKind.Release, Resource: held)]);
        return outlook is Outlook.Serving or Outlook.Idle && outlook.Remedies.Count > 0 ? new Outlook.Needs(outlook.Remedies) : outlook;
    }

    private static Outlook Combine(Outlook own, Outlook awaited) => (own, awaited) switch
    {
        (Outlook.Serving, Outlook.Needs) => new Outlook.Serving(own.Remedies.Concat(awaited.Remedies)),
        (_, Outlook.Needs) => new Outlook.Needs(own.Remedies.Concat(awaited.Remedies)),
        (Outlook.Until, Outlook.Until step) => new Outlook.Until(step.Wait, step.Deadline, own.Remedies.Concat(step.Remedies)),
        _ => own,
    };

    private static ResourceStatus AddRoot(ResourceStatus resource, (ResourceStatus Root, Outlook Outlook) chain)
    {
        var (root, outlook) = chain;
        if (root.Spec.Name == resource.Spec.Name) return resource with { RootCause = null };
        var resolved = resource with { RootCause = root.Spec.Name, Outlook = outlook };
        return resolved.NeedsOperator || root.Code is ReasonCodes.FailedAndStopping or ReasonCodes.ChangeDeferred
            ? resolved with { Reason = $"{resource.Reason}; the cause is {root.Spec.Name}: {root.Reason}" }
            : resolved;
    }
}

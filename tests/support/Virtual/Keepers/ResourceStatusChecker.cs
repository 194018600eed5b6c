using Membership.Failover;

namespace Membership.Virtual;

/// <summary>Checks I61: the status that a primary view reports for a resource agrees with what really runs, or claims nothing.</summary>
public static class ResourceStatusChecker
{
    /// <summary>Checks all nodes. The cluster must have settled, and probes must have had time to find copies started by hand.</summary>
    public static void Check(SimulatedCluster world)
    {
        if (FindMismatch(world) is { } mismatch) throw new InvariantViolationException("I61", mismatch);
    }

    /// <summary>Describes the first status that disagrees with what really runs. Returns null if there is none.</summary>
    public static string? FindMismatch(SimulatedCluster world)
    {
        foreach (var observer in world.Hosts)
        {
            if (observer.Node is not { Resources: { IsPrimary: true } state }) continue;
            foreach (var resource in state.Resources)
            {
                var running = world.Hosts.Where(host => IsObservable(observer, host, resource.Spec.Name)).ToList();
                if (!Agrees(resource, running))
                    return $"node {observer.Id} reports {resource.Spec.Name} as {resource.State} on [{resource.Owner}], unmanaged on "
                        + $"[{string.Join(' ', resource.UnmanagedOn)}] ({resource.Reason}), but it runs on "
                        + $"[{string.Join(' ', running.Select(static host => host.Id))}]";
            }
        }

        return null;
    }

    /// <summary>Returns true if the service runs on the host, unless it is an unmanaged copy outside the observer's view.</summary>
    private static bool IsObservable(SimulatedHost observer, SimulatedHost host, string name) =>
        host.RunsService(name)
        && (!host.RunsUnmanagedCopy(name) || observer.LastRegularView?.Members.Any(member => member.Node == host.Id) == true);

    private static bool Agrees(ResourceStatus resource, List<SimulatedHost> running)
    {
        if (resource.State is ResourceState.Unknown or ResourceState.Blocked) return true;
        if (resource.State == ResourceState.Running && !running.Exists(host => host.Id == resource.Owner)) return false;
        var mayRunOnOwner = resource.State is not (ResourceState.Stopped or ResourceState.Failed);
        return resource.MayRunOutside
            || running.TrueForAll(host => (mayRunOnOwner && host.Id == resource.Owner) || resource.UnmanagedOn.Contains(host.Id));
    }
}

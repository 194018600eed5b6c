using Membership.Failover;
using Membership.Links;

namespace Membership.Virtual;

/// <summary>Checks I51 for copies that no keeper started: an exclusive resource is not granted while such a copy runs elsewhere.</summary>
/// <remarks>
/// A copy counts once the rules require a probe that must find it: it was running when the resource was added, when its host's daemon
/// joined, or during a hold. It also counts once a probe has found it. Any other copy was started after the last required probe, and is
/// outside the guarantee. So is a copy on a node that was confirmed down or removed from the configuration, and a copy that was started
/// after its node's departure.
/// </remarks>
internal sealed class UnmanagedCopyChecker(SimulatedCluster world)
{
    /// <summary>The protocol version under which each resource first became exclusive.</summary>
    private readonly HashSet<string> _exclusiveNames = [];
    private readonly HashSet<(string Name, NodeId Node)> _skippedProbes = [];

    /// <summary>The nodes that were missing from a primary view's configuration, and have not been a member of one since.</summary>
    private readonly HashSet<NodeId> _unconfiguredNodes = [];

    public UnmanagedCopy CreateCopy(SimulatedHost host, string name)
    {
        var copy = new UnmanagedCopy(name, world.Now, host.DaemonGeneration) { PrecedesResource = !_exclusiveNames.Contains(name) };
        Update(host, copy);
        return copy;
    }

    /// <summary>Exempts all copies of a resource on a node, because an operator has taken responsibility for them.</summary>
    public void OnProbeSkipped(string name, NodeId node) => _skippedProbes.Add((name, node));

    public void OnResourcesChanged(SimulatedHost observer, FailoverState state)
    {
        if (!state.IsPrimary) return;
        foreach (var resource in state.Resources)
        {
            if (resource.Spec.Exclusive) _exclusiveNames.Add(resource.Spec.Name);
        }

        foreach (var host in world.Hosts)
        {
            if (observer.Node?.Quorum.Members.Any(member => member.Node == host.Id) != true) _unconfiguredNodes.Add(host.Id);
            else if (host == observer) _unconfiguredNodes.Remove(host.Id);
            foreach (var copy in host.Unmanaged.All) Update(host, copy);
        }
    }

    public void CheckStart(SimulatedHost starter, ResourceSpec spec, ulong startNumber)
    {
        foreach (var host in world.Hosts)
        {
            if (host == starter || _skippedProbes.Contains((spec.Name, host.Id))) continue;
            if (host.Unmanaged.Find(spec.Name) is not { } copy) continue;
            if (copy.RequiredBy.TryGetValue((starter.NodeIndex, starter.DaemonGeneration), out var required)
                && startNumber > required.LastStartNumber)
                throw new InvariantViolationException(
                    "I51",
                    $"node {starter.Id} starts the exclusive resource {spec.Name} ({startNumber:x}) while an unmanaged copy has been "
                    + $"running on node {host.Id} since {copy.StartedAt / 1e6:F0} ms, {required.Cause}");
        }
    }

    private void Update(SimulatedHost host, UnmanagedCopy copy)
    {
        foreach (var observer in world.Hosts)
        {
            if (observer.ReportedResources is not { IsPrimary: true } state
                || FindResource(state, copy.Name) is not { Spec.Exclusive: true } resource)
                continue;
            if (_unconfiguredNodes.Contains(host.Id) || IsCoveredByEvidence(host, copy, state, resource))
            {
                copy.PrecedesResource = false;
                copy.RequiredBy.Clear();
                return;
            }

            var key = (observer.NodeIndex, observer.DaemonGeneration);
            var isListed = resource.UnmanagedOn.Contains(host.Id);
            if (!isListed) copy.ObserversOfEarlierCopy.Remove(key);
            else if (!copy.WasFound) copy.ObserversOfEarlierCopy.Add(key);

            // A lagging table has yet to apply the "inactive" result between two copies, and that result permits a grant.
            var isLagging = copy.FollowsInactiveResult && copy.ObserversOfEarlierCopy.Contains(key);
            var cause = copy.WasFound && isListed && !isLagging ? "and a probe had found it" : FindCause(host, copy, state, resource);
            if (cause is not null) copy.RequiredBy.TryAdd(key, (resource.StartNumber, cause));
        }
    }

    private static bool IsCoveredByEvidence(SimulatedHost host, UnmanagedCopy copy, FailoverState state, ResourceStatus resource)
    {
        // A member that has no keeper and never had a grant is not waited for.
        if (state.WithoutKeeper.Contains(host.Id) && !host.HasHadGrant && !resource.UnmanagedOn.Contains(host.Id)) return true;
        if (state.PermanentlyDown.Contains(host.Id)) return true;
        return HasDeparted(host, state)
            ? copy.StartedAt >= host.LastDepartureAt && !copy.PrecedesResource
            : state.ConfirmedDown.Contains(host.Id);
    }

    private string? FindCause(SimulatedHost host, UnmanagedCopy copy, FailoverState state, ResourceStatus resource)
    {
        if (copy.PrecedesResource && _exclusiveNames.Contains(copy.Name)) return "before the resource was added";
        if (copy.DaemonGeneration < host.DaemonGeneration && host.ReportedResources is { IsPrimary: true } own
            && own.Position.Era == state.Position.Era
            && host.LastRegularView?.Members.Any(member => member.Node == state.Self) == true)
            return "before that node's daemon started and joined";

        // A hold does not wait for the probe of a node that has already departed.
        if (HasDeparted(host, state)) return null;
        var isHeldEverywhere = resource.IsHeld && world.Hosts.All(each =>
            each.ReportedResources is not { IsPrimary: true } other || FindResource(other, copy.Name) is { IsHeld: true });
        return isHeldEverywhere ? "before a hold was released" : null;
    }

    private static bool HasDeparted(SimulatedHost host, FailoverState state) =>
        state.Confirmed.Any(absence => absence.Node == host.Id && absence.IsDeparture);

    private static ResourceStatus? FindResource(FailoverState state, string name) =>
        state.Resources.FirstOrDefault(resource => resource.Spec.Name == name);
}

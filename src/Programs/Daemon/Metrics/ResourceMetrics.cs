using Membership.Failover;
using Membership.Links;

namespace Membership.Daemon.Metrics;

/// <summary>
/// Tracks when each resource moved to its current owner node, because the failover state does not record that. Use only on the ring thread.
/// </summary>
/// <param name="isKeeperResponding">
/// Returns whether the local keeper (the privileged resource executor) responds, or null if this node has no keeper.
/// </param>
internal sealed class ResourceMetrics(Func<bool?> isKeeperResponding)
{
    private readonly Dictionary<string, (NodeId Owner, Instant? Since)> _owners = new(StringComparer.Ordinal);
    private FailoverState _state = FailoverState.Unknown;
    private bool _hasSeenPrimaryState;

    /// <summary>Records a new failover state and notes which resources changed owner.</summary>
    public void OnStateChanged(FailoverState state, Instant now)
    {
        _state = state;
        if (!state.IsPrimary) return;
        foreach (var resource in state.Resources)
        {
            if (resource.Owner is not { } owner) continue;   // Keep the entry: the next owner may be the same node as before.
            // The time is unknown for an owner that predates this node's joining.
            if (!_owners.TryGetValue(resource.Spec.Name, out var known))
                _owners[resource.Spec.Name] = (owner, _hasSeenPrimaryState ? now : null);
            else if (known.Owner != owner) _owners[resource.Spec.Name] = (owner, now);
        }

        _hasSeenPrimaryState = true;
        if (_owners.Count <= state.Resources.Count) return;
        foreach (var removed in _owners.Keys.Except(state.Resources.Select(static resource => resource.Spec.Name)).ToList())
            _owners.Remove(removed);
    }

    /// <summary>Returns a snapshot that other threads can read.</summary>
    public ResourceMetricsSnapshot TakeSnapshot(Instant now) => new(
        _state,
        // The filter guarantees a timestamp.
        [
            .. _state.Resources.Where(HasKnownOwnerChangeTime)
                .Select(resource => (resource.Spec.Name, now - _owners[resource.Spec.Name].Since!.Value)),
        ],
        isKeeperResponding());

    private bool HasKnownOwnerChangeTime(ResourceStatus resource) =>
        resource.Owner is not null && _owners.TryGetValue(resource.Spec.Name, out var known) && known.Since is not null;
}

/// <summary>A snapshot of the resource state for metrics.</summary>
/// <param name="State">The failover state as this node knows it.</param>
/// <param name="SinceOwnerChanged">
/// The time since each resource moved to its owner. Lists only resources that have an owner and whose move this daemon observed.
/// </param>
/// <param name="IsKeeperResponding">Whether the local keeper responds, or null if this node needs no keeper.</param>
internal sealed record ResourceMetricsSnapshot(
    FailoverState State, IReadOnlyList<(string Resource, TimeSpan Since)> SinceOwnerChanged, bool? IsKeeperResponding);

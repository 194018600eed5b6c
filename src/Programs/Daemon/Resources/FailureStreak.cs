using System.Collections.Immutable;
using Membership.Failover;
using Membership.Links;

namespace Membership.Daemon.Resources;

/// <summary>The recent failures of a resource as this daemon has seen them. The table forgets its own count at each retry.</summary>
/// <remarks>A streak ends when an operator clears the failures, or <see cref="ResourceSpec.SteadyAfter"/> after the last one.</remarks>
internal sealed record FailureStreak
{
    /// <summary>A resource has stopped crashing when it has run this many times as long as it ever did between two failures.</summary>
    private const int RecoveryFactor = 3;

    private static readonly TimeSpan RecoveryTimeMin = TimeSpan.FromSeconds(10);

    /// <summary>The failures of the whole streak, by node.</summary>
    public ImmutableSortedDictionary<NodeId, ResourceFailure> Failures { get; private init; } =
        ImmutableSortedDictionary<NodeId, ResourceFailure>.Empty;

    /// <summary>The resource has run between two failures. Otherwise only its starts have failed, and a successful one ends that.</summary>
    public bool HasCrashed => LongestRun > TimeSpan.Zero;

    /// <summary>The resource has failed on every eligible node, and has not run since.</summary>
    public bool IsExhausted { get; private init; }

    /// <summary>The node of the last failure that has not been cleared. A guess if this daemon learned of several at once.</summary>
    public NodeId LastNode => Failures.ContainsKey(LastSeenOn) ? LastSeenOn : Failures.Keys.Last();

    public Instant LastFailureAt { get; private init; }

    /// <summary>The failures that the table had in the latest state.</summary>
    private IReadOnlyList<KeyValuePair<NodeId, ResourceFailure>> Recorded { get; init; } = [];

    private NodeId LastSeenOn { get; init; }

    /// <summary>In the latest state, the resource was stopped for a repair, so its start clears the failures.</summary>
    private bool IsStoppedForRepair { get; init; }

    private TimeSpan LongestRun { get; init; }

    /// <summary>How long the resource has run between the last failure and the latest state.</summary>
    private TimeSpan Uptime { get; init; }

    /// <summary>The time of the latest state, or null if the resource was not running in it.</summary>
    private Instant? SeenRunningAt { get; init; }

    /// <summary>Returns the streaks after a new state, by resource name.</summary>
    public static IReadOnlyDictionary<string, FailureStreak> Update(
        IReadOnlyDictionary<string, FailureStreak> streaks, FailoverState state, Instant now)
    {
        if (!state.IsPrimary) return streaks;
        Dictionary<string, FailureStreak> updated = [];
        foreach (var resource in state.Resources)
        {
            var before = streaks.GetValueOrDefault(resource.Spec.Name) is { } known && !known.HasEnded(now) ? known : null;
            if (before is { IsStoppedForRepair: true } && !resource.IsStopped) before = null;
            if (before is null && resource.Failures.Count == 0) continue;
            var after = (before?.ApplyClearCommands(resource.Spec, state.Applied) ?? new()).Observe(resource, now);
            if (!after.Failures.IsEmpty) updated[resource.Spec.Name] = after;
        }

        return updated;
    }

    public bool HasEnded(Instant now) => Recorded.Count == 0 && now - LastFailureAt >= ResourceSpec.SteadyAfter;

    /// <summary>Returns true while the resource has not run for long enough to show that its crashes are over.</summary>
    public bool MayCrashAgain(Instant now) =>
        HasCrashed && (GetUptime(now) < RecoveryTimeMin || GetUptime(now) < LongestRun * RecoveryFactor);

    private FailureStreak ApplyClearCommands(ResourceSpec spec, IReadOnlyList<AppliedOperation> applied)
    {
        var streak = this;
        foreach (var (_, operation) in applied)
        {
            if (operation is not Operation.ResourceCommand { Action: ResourceAction.Clear } clear) continue;
            if (clear.Name != spec.Name && clear.Name != spec.ConfiguredName) continue;
            streak = clear.Node == default ? new() : streak with { Failures = streak.Failures.Remove(clear.Node) };
        }

        return streak;
    }

    private FailureStreak Observe(ResourceStatus resource, Instant now)
    {
        var failures = Failures;
        foreach (var (node, failure) in resource.Failures)
        {
            var added = failure.Count - (Recorded.FirstOrDefault(each => each.Key == node).Value?.Count ?? 0);
            if (!failures.TryGetValue(node, out var known)) failures = failures.Add(node, failure);
            else if (added > 0) failures = failures.SetItem(node, failure with { Count = known.Count + added });
        }

        var next = this with
        {
            Failures = failures,
            LastSeenOn = failures.Where(each => each.Value != Failures.GetValueOrDefault(each.Key)).Select(static each => each.Key)
                .OrderBy(node => node == resource.Owner).LastOrDefault(LastSeenOn),
            Recorded = resource.Failures,
            IsStoppedForRepair = resource is { IsStopped: true, RepairNode: not null },
            IsExhausted = resource.State == ResourceState.Failed || (IsExhausted && resource.State != ResourceState.Running),
            Uptime = GetUptime(now),
            SeenRunningAt = resource.State == ResourceState.Running ? now : null,
        };
        return failures == Failures
            ? next
            : next with { LastFailureAt = now, LongestRun = next.Uptime > LongestRun ? next.Uptime : LongestRun, Uptime = TimeSpan.Zero };
    }

    private TimeSpan GetUptime(Instant now) => Uptime + ((now - SeenRunningAt) ?? TimeSpan.Zero);
}

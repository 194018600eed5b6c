using System.Collections.Immutable;
using Membership.Failover;
using Membership.Links;

namespace Membership.Daemon.Timeline;

/// <summary>How one service has fared as this daemon has seen it: whether it runs, for how long, and its recent failures.</summary>
/// <remarks>
/// The table forgets its own count of failures at each retry. These are kept until an operator clears them, or for
/// <see cref="ResourceSpec.SteadyAfter"/> after the last one. The durations count only the time in a primary view.
/// </remarks>
/// <param name="At">The time up to which the durations are counted.</param>
internal sealed record ServiceRecord(Instant At)
{
    /// <summary>A service has stopped crashing when it has run this many times as long as it ever did between two failures.</summary>
    private const int RecoveryFactor = 3;

    /// <summary>False for a service that merely seems to run, because the daemon of its node is restarting.</summary>
    public bool IsRunning { get; private init; }

    /// <summary>How long the service has run since its last failure.</summary>
    public TimeSpan Uptime { get; private init; }

    /// <summary>How long it has not run, without a break.</summary>
    public TimeSpan StoppedFor { get; private init; }

    /// <summary>Since when it is wanted and does not serve. Null if it serves or is not wanted.</summary>
    public Instant? DownSince { get; init; }

    public TimeSpan? DownFor => At - DownSince;

    /// <summary>The recent failures, by node.</summary>
    public ImmutableSortedDictionary<NodeId, ResourceFailure> Failures { get; private init; } =
        ImmutableSortedDictionary<NodeId, ResourceFailure>.Empty;

    public int FailureCount => Failures.Values.Sum(static failure => failure.Count);

    public Instant FirstFailureAt { get; private init; }

    public Instant LastFailureAt { get; private init; }

    /// <summary>The node of the last failure that has not been cleared. A guess if this daemon learned of several at once.</summary>
    public NodeId LastNode => Failures.ContainsKey(LastSeenOn) ? LastSeenOn : Failures.Keys.LastOrDefault();

    /// <summary>The longest time for which the service has run between two of these failures.</summary>
    public TimeSpan LongestRun { get; private init; }

    /// <summary>The service has run between two failures. Otherwise only its starts have failed, and a successful one ends that.</summary>
    public bool HasCrashed => LongestRun > TimeSpan.Zero;

    /// <summary>The service has failed on every eligible node, and has not run since.</summary>
    public bool IsExhausted { get; private init; }

    /// <summary>The failures that the table had in the latest state.</summary>
    private IReadOnlyList<KeyValuePair<NodeId, ResourceFailure>> Recorded { get; init; } = [];

    private NodeId LastSeenOn { get; init; }

    /// <summary>In the latest state, the service was stopped for a repair, so its start clears the failures.</summary>
    private bool IsStoppedForRepair { get; init; }

    /// <summary>Returns true if the service has run for long enough to show that its crashes are over.</summary>
    /// <param name="longestRun">Its longest run between two failures, which another member may know better.</param>
    public bool HasOutlasted(TimeSpan longestRun) => Uptime >= ResourceSpec.SteadyAfter || Uptime / RecoveryFactor >= longestRun;

    /// <summary>Lets time pass in a primary view.</summary>
    public ServiceRecord AdvanceTo(Instant now)
    {
        var elapsed = now - At;
        var next =
            (IsRunning ? this with { Uptime = Uptime + elapsed } : this with { StoppedFor = StoppedFor + elapsed }) with { At = now };
        return Recorded.Count == 0 && !Failures.IsEmpty && now - LastFailureAt >= ResourceSpec.SteadyAfter ? next.WithoutFailures() : next;
    }

    /// <summary>Adds the failures that are new in a status, and removes those that an operator has cleared.</summary>
    public ServiceRecord CountFailures(ResourceStatus resource, IReadOnlyList<AppliedOperation> applied)
    {
        if (Failures.IsEmpty && resource.Failures.Count == 0) return this;
        var record = IsStoppedForRepair && !resource.IsStopped ? WithoutFailures() : this;
        foreach (var (_, operation) in applied)
        {
            if (operation is not Operation.ResourceCommand { Action: ResourceAction.Clear } clear) continue;
            if (clear.Name != resource.Spec.Name && clear.Name != resource.Spec.ConfiguredName) continue;
            var left = record.Failures.Remove(clear.Node);
            record = clear.Node == default || left.IsEmpty ? record.WithoutFailures() : record with { Failures = left };
        }

        return record.AddFailures(resource);
    }

    /// <summary>Takes over a state that the timeline believes.</summary>
    public ServiceRecord WithState(ResourceState state) => this with
    {
        IsRunning = state == ResourceState.Running,
        StoppedFor = state == ResourceState.Running ? TimeSpan.Zero : StoppedFor,
        IsExhausted = !Failures.IsEmpty && (state == ResourceState.Failed || (IsExhausted && state != ResourceState.Running)),
    };

    private ServiceRecord WithoutFailures() =>
        new(At) { IsRunning = IsRunning, Uptime = Uptime, StoppedFor = StoppedFor, DownSince = DownSince };

    private ServiceRecord AddFailures(ResourceStatus resource)
    {
        var failures = Failures;
        foreach (var (node, failure) in resource.Failures)
        {
            var added = failure.Count - (Recorded.FirstOrDefault(each => each.Key == node).Value?.Count ?? 0);
            if (!failures.TryGetValue(node, out var known)) failures = failures.Add(node, failure);
            else if (added > 0) failures = failures.SetItem(node, failure with { Count = known.Count + added });
        }

        var next = this with { Recorded = resource.Failures, IsStoppedForRepair = resource is { IsStopped: true, RepairNode: not null } };
        return failures == Failures ? next : next with
        {
            Failures = failures,
            LastSeenOn = failures.Where(each => each.Value != Failures.GetValueOrDefault(each.Key)).Select(static each => each.Key)
                .OrderBy(node => node == resource.Owner).Last(),
            FirstFailureAt = Failures.IsEmpty ? At : FirstFailureAt,
            LastFailureAt = At,
            LongestRun = Failures.IsEmpty || Uptime < LongestRun ? LongestRun : Uptime,
            Uptime = TimeSpan.Zero,
        };
    }
}

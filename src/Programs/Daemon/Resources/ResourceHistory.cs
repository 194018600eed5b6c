using System.Diagnostics;
using Membership.Daemon.Outlooks;
using Membership.Daemon.Streams;
using Membership.Failover;
using Membership.Links;

namespace Membership.Daemon.Resources;

/// <summary>A snapshot of the resource state.</summary>
/// <param name="State">The resource state as this node knows it.</param>
/// <param name="Revision">A local counter that increases with each change.</param>
/// <param name="EarlierLeasesExpiredSince">
/// The time since which all leases of nodes outside the view have been expired, in CLOCK_MONOTONIC nanoseconds. Zero if such a lease may
/// still be valid.
/// </param>
internal sealed record ResourceSnapshot(FailoverState State, ulong Revision, long EarlierLeasesExpiredSince) : IRevisioned
{
    /// <summary>
    /// For each absent node that the cluster is waiting for, the time at which this daemon began to wait, in CLOCK_MONOTONIC nanoseconds.
    /// </summary>
    public IReadOnlyDictionary<Absence, long> MissingSince { get; init; } = new Dictionary<Absence, long>();

    /// <summary>The zero of the instants in <see cref="State"/>, in CLOCK_MONOTONIC nanoseconds.</summary>
    public long ClockOrigin { get; init; }

    /// <summary>The current time on the clock of <see cref="State"/>.</summary>
    public Instant Now => new(Stopwatch.GetTimestamp() - ClockOrigin);

    /// <summary>
    /// Returns the time since which a node must have been powered off or rebooted for an operator to confirm it down, or null if the node
    /// is not awaited.
    /// </summary>
    public DateTimeOffset? GetMissingSince(NodeId node)
    {
        foreach (var (absence, since) in MissingSince)
        {
            if (absence.Node == node) return DateTimeOffset.UtcNow - TimeSpan.FromMicroseconds((Stopwatch.GetTimestamp() - since) / 1_000);
        }

        return null;
    }

    public OutlookMapper CreateOutlookMapper(Func<NodeId, string> nameOf) =>
        new(nameOf, Now)
        {
            Remedies = new RemedyCatalogue(nameOf, State.Resources, GetMissingSince)
            {
                Overridden = State.Overridden,
                Awaited = [.. State.Awaited.Select(static absence => absence.Node)],
            },
        };

    /// <summary>Returns the whole seconds, rounded up, until an instant of the state; null if it has passed.</summary>
    public long? GetSecondsUntil(Instant instant) => (instant - Now).TotalSeconds is > 0 and var left ? (long)Math.Ceiling(left) : null;

    /// <summary>Returns the seconds for which fencing of a node still waits for the grace or for its turn; null if it does not.</summary>
    public long? GetSecondsUntilFencing(NodeId node) => State.FencingTurns.TryGetValue(node, out var turn) ? GetSecondsUntil(turn) : null;
}

/// <summary>Keeps the most recent snapshots of the resource state.</summary>
internal sealed class ResourceHistory : RevisionHistory<ResourceSnapshot>
{
    private long _earlierLeasesExpiredSince;
    private Dictionary<Absence, long> _missingSince = [];

    /// <summary>Appends a new resource state. Called on the ring thread.</summary>
    /// <param name="state">The new state.</param>
    /// <param name="time">The current time, in CLOCK_MONOTONIC nanoseconds.</param>
    /// <param name="now">The same time on the clock of the state.</param>
    public void Add(FailoverState state, long time, Instant now = default)
    {
        if (!state.IsClear) _earlierLeasesExpiredSince = 0;
        else if (_earlierLeasesExpiredSince == 0) _earlierLeasesExpiredSince = time;
        _missingSince = state.Awaited.ToDictionary(static absence => absence, absence => _missingSince.GetValueOrDefault(absence, time));
        Append(new ResourceSnapshot(state, NextRevision, _earlierLeasesExpiredSince)
        {
            MissingSince = _missingSince,
            ClockOrigin = time - now.Nanoseconds,
        });
    }

    /// <summary>Passes each state to a callback in order, starting with the oldest retained one, until cancelled.</summary>
    public async Task FollowAsync(Action<FailoverState> onState, CancellationToken cancellationToken)
    {
        try
        {
            for (ulong seen = 0; ; seen++)
            {
                await WaitForNewerRevisionAsync(seen, cancellationToken);
                seen = Math.Max(seen, OldestRevision - 1);
                if (Find(seen + 1) is { } snapshot) onState(snapshot.State);
            }
        }
        catch (OperationCanceledException)
        {
            // The daemon is stopping.
        }
    }
}

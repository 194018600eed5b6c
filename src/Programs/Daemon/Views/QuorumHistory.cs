using Membership.Daemon.Streams;
using Membership.Quorum;

namespace Membership.Daemon.Views;

/// <summary>An entry of the quorum history: a quorum state together with the view to which it applies.</summary>
/// <param name="State">The quorum state.</param>
/// <param name="View">The view as this daemon installed it, or null before the first view.</param>
/// <param name="Revision">The entry's number in this daemon's quorum history, starting at 1.</param>
/// <param name="Time">The time of the change, in CLOCK_MONOTONIC nanoseconds.</param>
internal sealed record QuorumHistoryEntry(QuorumState State, InstalledView? View, ulong Revision, long Time) : IRevisioned
{
    /// <summary>
    /// The CLOCK_MONOTONIC time, in nanoseconds, at which the ring clock was zero. Add it to the quorum state's times to get absolute
    /// times.
    /// </summary>
    public long ClockOrigin { get; init; }
}

/// <summary>The most recent quorum states, indexed by revision. Written by the ring thread and readable on any thread.</summary>
internal sealed class QuorumHistory(ViewHistory views) : RevisionHistory<QuorumHistoryEntry>
{
    /// <summary>Appends a quorum state. Its view must already be in the view history. Call only on the ring thread.</summary>
    /// <param name="state">The new quorum state.</param>
    /// <param name="time">The time of the change, in CLOCK_MONOTONIC nanoseconds.</param>
    /// <param name="clockOrigin">
    /// The CLOCK_MONOTONIC time at which the ring clock was zero. See <see cref="QuorumHistoryEntry.ClockOrigin"/>.
    /// </param>
    public void Add(QuorumState state, long time, long clockOrigin)
    {
        var view = views.LastRegularView;
        Append(new QuorumHistoryEntry(
            state, view is not null && view.View.Id == state.View?.Id ? view : null, NextRevision, time)
        { ClockOrigin = clockOrigin });
    }
}

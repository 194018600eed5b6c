using Membership.Daemon.Streams;
using Membership.Totem;

namespace Membership.Daemon.Views;

/// <summary>A membership view together with when and where this daemon installed it.</summary>
/// <param name="View">The membership view.</param>
/// <param name="Revision">The view's number in this daemon's view history, starting at 1.</param>
/// <param name="Position">The view's position in the <see cref="DeliveryLog"/>.</param>
/// <param name="Time">The time of installation, in CLOCK_MONOTONIC nanoseconds.</param>
internal sealed record InstalledView(View View, ulong Revision, long Position, long Time) : IRevisioned;

/// <summary>The most recent views, indexed by revision. Written by the ring thread and readable on any thread.</summary>
internal sealed class ViewHistory : RevisionHistory<InstalledView>
{
    private InstalledView? _lastRegular;

    /// <summary>The current regular (non-transitional) view, or null before the first one.</summary>
    public InstalledView? LastRegularView => Volatile.Read(ref _lastRegular);

    /// <summary>Appends an installed view. Call only on the ring thread.</summary>
    public InstalledView Add(View view, long position, long time)
    {
        var installed = new InstalledView(view, NextRevision, position, time);
        if (!view.IsTransitional) Volatile.Write(ref _lastRegular, installed);
        Append(installed);
        return installed;
    }

    /// <summary>Returns the newest view at or before a position in the delivery log, or null if none is retained.</summary>
    public InstalledView? FindAtPosition(long position)
    {
        for (var revision = LastRevision; revision > 0 && revision >= OldestRevision; revision--)
        {
            if (Find(revision) is { } view && view.Position <= position) return view;
        }
        return null;
    }
}

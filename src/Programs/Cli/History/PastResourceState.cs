using Membership.V1;
using MergedEvent = Membership.Cli.History.MergedHistory.MergedEvent;

namespace Membership.Cli.History;

/// <summary>The state of one resource at a past time, derived from the event history. Performs no I/O.</summary>
/// <param name="Current">The resource's last change at or before that time, or null if there is none.</param>
/// <param name="Next">Its first change after that time, or null.</param>
/// <param name="Outage">The outage that was in progress at that time, or null if there was none or its beginning is not known.</param>
internal sealed record PastResourceState(MergedEvent? Current, MergedEvent? Next, PastResourceState.OutagePeriod? Outage)
{
    private const string Running = "running";

    /// <summary>A period in which the resource did not run.</summary>
    /// <param name="Since">When service ended. After a node failure, that is before the cluster noticed.</param>
    /// <param name="Until">When the resource ran again, or null if that is not recorded.</param>
    /// <param name="Cause">The stable code of the cause; empty if it is not known.</param>
    internal sealed record OutagePeriod(DateTimeOffset Since, DateTimeOffset? Until, string Cause);

    /// <summary>True if the resource was already down, although the cluster still took it to be running.</summary>
    public bool IsDownUnnoticed => Outage is not null && Current is { } current && current.Event.State == Running;

    /// <summary>The stable code of the state: that of <c>HistoryEvent.state</c>, or <c>down</c>. Null if there is no record.</summary>
    public string? State => IsDownUnnoticed ? "down" : Current is { } current ? current.Event.State : null;

    /// <summary>Returns true if the event is a change of the resource's state. A node may have the same name as a resource.</summary>
    public static bool IsChangeOf(HistoryEvent historyEvent, string name) =>
        historyEvent.Kind is "resource" or "transition" && historyEvent.About.FirstOrDefault() == name;

    public static PastResourceState Find(MergedHistory history, string name, DateTimeOffset at)
    {
        var changes = history.Events.Where(entry => IsChangeOf(entry.Event, name)).ToList();
        var index = changes.FindLastIndex(change => change.At <= at);
        var next = changes.ElementAtOrDefault(index + 1);
        if (index < 0) return new(null, next, null);

        // The changes from that time to the end of the outage. The last one knows the most about when and why it began.
        var (current, later) = (changes[index], changes.Skip(index + 1).ToList());
        var end = later.Find(static change => change.Event.State is Running or "removed" || change.Event.LearnedLate);
        var outage = end is { Event.SilentMs: > 0 }
            ? new OutagePeriod(end.At.AddMilliseconds(-end.Event.SilentMs), end.At, end.Event.Cause)
            : FindOpenOutage([current, .. later.TakeWhile(change => change != end)], end);

        // Lengths are whole milliseconds, so the computed beginning may be just after the outage's first change.
        if (current.Event.DownMs > 0 && outage?.Since > current.At) outage = outage with { Since = current.At };
        return new(current, next, outage?.Since <= at ? outage : null);
    }

    private static OutagePeriod? FindOpenOutage(List<MergedEvent> changes, MergedEvent? end)
    {
        // A resource that is reported as running without downtime had never stopped.
        if (end is { Event.LearnedLate: false } && end.Event.State == Running) return null;
        return changes.FindLast(static change => change.Event.DownMs > 0) is { } last
            ? new OutagePeriod(last.At.AddMilliseconds(-last.Event.DownMs), null, last.Event.Cause)
            : null;
    }
}

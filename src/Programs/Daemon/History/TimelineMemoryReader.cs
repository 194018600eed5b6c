using Membership.Daemon.Timeline;
using Membership.Failover;

namespace Membership.Daemon.History;

/// <summary>Recovers from the stored entries what a new timeline must know of earlier daemon runs.</summary>
internal static class TimelineMemoryReader
{
    /// <param name="entries">The stored entries, newest first. None of them is kept.</param>
    public static TimelineMemory Read(IEnumerable<HistoryEntry> entries, WallClock clock)
    {
        var (memory, laterMembers, isLast) = (new TimelineMemory(), new HashSet<string>(), true);
        foreach (var entry in entries)
        {
            if (isLast) (memory.LastEventAt, isLast) = (clock.ToInstant(entry.At), false);
            laterMembers.UnionWith(entry.Members ?? []);
            if (entry is { Kind: HistoryEntry.ResourceKind or HistoryEntry.TransitionKind, About: [var name, ..] })
            {
                var last = memory.Resources.GetValueOrDefault(name) ?? ReadSituation(entry, clock);
                var isRunning = entry.State == ResourceSituation.FormatState(ResourceState.Running);
                memory.Resources[name] = isRunning && last.RanOn is null ? last with { RanOn = entry.Owner } : last;
            }
            else if (entry is { Kind: HistoryEntry.FencingResultKind or HistoryEntry.FencingStepKind, About: [var node, ..] })
            {
                memory.FencingIds.Add(entry.Id);
                var isDown = entry.State is FencingEvent.Off or FencingEvent.ConfirmedOff or FencingEvent.ConfirmedDown;
                if (isDown && !laterMembers.Contains(node)) memory.DownNodes.Add(node);
            }
        }

        return memory;
    }

    private static EarlierSituation ReadSituation(HistoryEntry entry, WallClock clock)
    {
        var isDown = entry.DownMs > 0 && entry.DownMs <= (entry.At - DateTimeOffset.UnixEpoch).TotalMilliseconds;
        return new(entry.Id, entry.State, isDown ? clock.ToInstant(entry.At.AddMilliseconds(-entry.DownMs)) : null, entry.Cause);
    }
}

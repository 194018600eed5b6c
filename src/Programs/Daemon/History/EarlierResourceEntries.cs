using Membership.Failover;

namespace Membership.Daemon.History;

/// <summary>Continues the history of each resource from what the previous daemon run recorded.</summary>
internal sealed class EarlierResourceEntries
{
    /// <summary>After a longer gap, a resource that is still down may have run in between, so its downtime is unknown.</summary>
    private static readonly TimeSpan BridgedGapMax = TimeSpan.FromMinutes(1);

    private readonly Dictionary<string, (HistoryEntry Last, string? RanOn)> _resources = new(StringComparer.Ordinal);
    private readonly DateTimeOffset _lastRecordedAt;

    /// <param name="entries">The entries of earlier daemon runs, oldest first.</param>
    public EarlierResourceEntries(IEnumerable<HistoryEntry> entries)
    {
        foreach (var entry in entries)
        {
            _lastRecordedAt = entry.At;
            if (entry is not { Kind: HistoryEntry.ResourceKind or HistoryEntry.TransitionKind, About: [var name, ..] }) continue;
            var isRunning = entry.Id.EndsWith($" {ResourceState.Running}", StringComparison.Ordinal);
            _resources[name] = (entry, isRunning ? entry.Owner : _resources.GetValueOrDefault(name).RanOn);
        }
    }

    /// <summary>Starts tracking a resource. An already recorded state gets no second entry, and an open outage is continued.</summary>
    public TrackedResource Resume(ResourceStatus resource, DateTimeOffset at)
    {
        var tracked = new TrackedResource(resource);
        if (!_resources.Remove(resource.Spec.Name, out var earlier)) return tracked;
        var (last, situation) = (earlier.Last, ResourceSituation.Of(resource));
        var isRecent = at - _lastRecordedAt <= BridgedGapMax;

        // Each retry of a failed resource has a new start number, and thus a new id.
        var isStillFailed = isRecent && resource.State == ResourceState.Failed && last.State == situation.StateCode;
        if (last.Id == situation.GetId(resource) || isStillFailed) tracked.Recorded = situation;
        if (last is { DownMs: > 0 } && last.DownMs <= (last.At - DateTimeOffset.UnixEpoch).TotalMilliseconds
            && resource.State != ResourceState.Running && (isRecent || tracked.Recorded is not null))
        {
            tracked.Outage = new Outage
            {
                From = earlier.RanOn,
                Since = last.At.AddMilliseconds(-last.DownMs),
                Cause = new OutageCause(last.Cause ?? "", ""),
                IsRetrying = isStillFailed,
            };
        }

        return tracked;
    }
}

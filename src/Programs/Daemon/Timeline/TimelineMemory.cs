using Membership.Failover;
using Membership.Links;

namespace Membership.Daemon.Timeline;

/// <summary>The last event of a resource in an earlier daemon run.</summary>
/// <param name="State">The value of <see cref="ResourceSituation.StateCode"/>.</param>
/// <param name="DownSince">The beginning of the outage that was open then, if it was known.</param>
internal sealed record EarlierSituation(string Id, string? State, Instant? DownSince, string? Cause)
{
    /// <summary>The node on which the resource last ran, if that is known.</summary>
    public string? RanOn { get; init; }
}

/// <summary>Facts from earlier daemon runs, with which a timeline continues their outages and does not repeat their events.</summary>
internal sealed class TimelineMemory
{
    /// <summary>After a longer gap, a resource that is still failed may have run in between, so its downtime is unknown.</summary>
    private static readonly TimeSpan BridgedGapMax = TimeSpan.FromMinutes(1);

    public Instant LastEventAt { get; set; }

    public Dictionary<string, EarlierSituation> Resources { get; } = new(StringComparer.Ordinal);

    public HashSet<string> FencingIds { get; } = [];

    /// <summary>The nodes that were found or confirmed to be down, and have not been members since.</summary>
    public HashSet<string> DownNodes { get; } = [];

    /// <summary>Starts tracking a resource. If its state is still the recorded one, that is no event, and its outage continues.</summary>
    public TrackedResource Resume(ResourceStatus resource, Instant at)
    {
        var tracked = new TrackedResource(resource, at);
        if (!Resources.Remove(resource.Spec.Name, out var last)) return tracked;
        var (situation, isRecent) = (ResourceSituation.Of(resource), at - LastEventAt <= BridgedGapMax);

        // Each retry of a failed resource has a new start number, and thus a new id.
        var isStillFailed = isRecent && last.State == ResourceSituation.FormatState(ResourceState.Failed)
            && resource is { State: not ResourceState.Running, Failures.Count: > 0 };
        if (last.Id != situation.GetId(resource) && !isStillFailed) return tracked;
        tracked.Recorded = situation;
        if (last.DownSince is not null)
        {
            tracked.Outage = new Outage
            {
                From = last.RanOn,
                Since = last.DownSince,
                Cause = new OutageCause(last.Cause ?? "", ""),
                IsRetrying = isStillFailed,
            };
        }

        return tracked;
    }
}

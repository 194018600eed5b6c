using Membership.Failover;
using Membership.Links;
using Membership.Quorum;
using Membership.Requests;

namespace Membership.Daemon.Timeline;

/// <summary>Determines from one resource state why resources stopped serving. The placement reason explains only the new node.</summary>
/// <remarks>The cause is taken when service ends. Later, a lost node may be back and a failure cleared.</remarks>
/// <param name="at">The time of the state in which service ended.</param>
/// <param name="tracked">The tracked state of each resource.</param>
/// <param name="membership">The departures of nodes.</param>
/// <param name="current">The active configuration, used for node names.</param>
internal sealed class OutageCauseFinder(
    Instant at,
    IReadOnlyDictionary<string, TrackedResource> tracked,
    MembershipTimeline membership,
    CurrentConfiguration current)
{
    /// <summary>The keepers' reports of ended resources that were applied since the previous primary state.</summary>
    public required ILookup<string, (NodeId Sender, Operation.Ended Report)> Ends { get; init; }

    public required IReadOnlyList<ResourceStatus> Resources { get; init; }

    /// <summary>This is the first state after a membership change.</summary>
    public required bool IsNewEra { get; init; }

    /// <param name="resource">The resource's new status.</param>
    /// <param name="served">Its last status in which it was running.</param>
    public OutageCause Find(ResourceStatus resource, ResourceStatus served)
    {
        if (served.Owner is not { } from) return OutageCause.None;

        // If the owner still holds the resource, it was not interrupted, even if this node had lost sight of it.
        var isStillHeld = (resource.Owner, resource.StartNumber) == (from, served.StartNumber);
        var cause = isStillHeld ? null : FindDeparture(from) ?? FindExpiredLease(from);
        cause ??= FindTrouble(resource, from) ?? AddLostCarrier(FindDecision(resource, served), resource, from);
        cause = Refine(cause ?? OutageCause.None, served);
        return IsNewEra && membership.WasBlindAt(cause.Since, at) ? cause with { IsUndated = true } : cause;
    }

    /// <summary>Replaces a cause with the keeper's own report, if this state has one.</summary>
    public OutageCause Refine(OutageCause cause, ResourceStatus served)
    {
        if (!cause.YieldsToKeeperReport) return cause;
        foreach (var (node, report) in Ends[served.Spec.Name])
        {
            if (node != served.Owner || report.StartNumber != served.StartNumber) continue;
            if (report.LeaseEnded && (report.HasFailed || cause.Code != OutageCause.Failed)) return DescribeLeaseExpiry(node, cause.Since);
            if (report.HasFailed) return DescribeFailure(node, report.Reason) with { Since = cause.Since };
        }

        return cause;
    }

    /// <param name="what">The action of the keeper.</param>
    public OutageCause DescribeLeaseExpiry(NodeId node, Instant? since, string what = "stopped")
    {
        var (code, why) = membership.HasRegainedQuorum(at)
            ? (OutageCause.QuorumLost, "that node had no quorum")
            : (OutageCause.LeaseExpired, "that node's lease expired");
        since ??= membership.FindLeaseExpiry(at);
        return new(code, $"it was {what} on {NameOf(node)} because {why}")
        {
            Since = since,
            IsUndated = since is null && membership.HasEraJustBegun(at),
        };
    }

    private OutageCause? FindDeparture(NodeId from) => membership.FindDeparture(from) switch
    {
        { IsOrderly: false } lost => new(OutageCause.NodeLost, $"{NameOf(from)} is lost") { Since = lost.ServedUntil },
        { AwaitedRestart: true } left when left.ServedUntil < at =>
            new(OutageCause.NodeLeft, $"the daemon on {NameOf(from)} was stopped and did not return in time") { Since = left.ServedUntil },
        not null => new(OutageCause.NodeLeft, $"{NameOf(from)} left the cluster"),
        null => null,
    };

    private OutageCause? FindTrouble(ResourceStatus resource, NodeId from)
    {
        var failure = resource.Failures.FirstOrDefault(failure => failure.Key == from).Value;
        var earlier = tracked[resource.Spec.Name].Previous.Failures.FirstOrDefault(failure => failure.Key == from).Value;
        if (failure?.Count > (earlier?.Count ?? 0)) return DescribeFailure(from, failure.Reason);
        OutageCause? cause = resource.Code switch
        {
            ReasonCodes.FailedAndStopping => new(OutageCause.Failed, $"it failed on {NameOf(from)}"),
            ReasonCodes.KeeperSilent => new(StopCodes.NodeIneligible, $"the keeper on {NameOf(from)} did not answer"),
            ReasonCodes.HeldCheckFails => new(OutageCause.Failed, $"it failed its check on {NameOf(from)} while on hold"),
            ReasonCodes.HeldNotRunning => new(OutageCause.External, $"it stopped on {NameOf(from)} while on hold"),
            ReasonCodes.ExternalRestart => new(OutageCause.External, $"it was restarted on {NameOf(from)} outside the cluster"),
            _ => null,
        };
        return cause is null ? null : cause with { SameAsReasonCode = resource.Code };
    }

    /// <summary>Returns the reason that the table has stored for the stop, or null if it has not revoked this grant.</summary>
    private OutageCause? FindDecision(ResourceStatus resource, ResourceStatus served) =>
        resource.LastStop is { } stop && stop.StartNumber == served.StartNumber
            ? new(stop.Code, (FindObstacle(resource, stop) ?? stop.Text).Format(current.NameOf))
            {
                SameAsReasonCode = stop.Origin.Length > 0 ? null : stop.Reason switch
                {
                    StopReason.Removed or StopReason.Forgotten => ReasonCodes.Removed,
                    StopReason.OperatorStop => ReasonCodes.StoppedByOperator,
                    StopReason.OperatorMove => ReasonCodes.Moved,
                    _ => null,
                },
            }
            : null;

    /// <summary>Names the address that has taken its group along. The table stores only that a member of the group has ended.</summary>
    private OutageCause? AddLostCarrier(OutageCause? cause, ResourceStatus resource, NodeId from)
    {
        if (cause?.Code is not (StopCodes.Leader or StopCodes.Failed)) return cause;
        foreach (var address in Resources)
        {
            var known = tracked.GetValueOrDefault(address.Spec.Name);
            if ((known?.Serving ?? known?.Outage?.Interrupted) is not { LacksCarrier: true } served || served.Owner != from) continue;
            var groups = new ColocationGroups(Resources);
            if (groups.FindHead(address).Spec.Name == groups.FindHead(resource).Spec.Name)
                return cause with { Text = $"the interface of {address.Spec.Name} had no carrier on {NameOf(from)}" };
        }

        return cause;
    }

    /// <summary>Returns the detail of a stop that placement asked for. It is still in the state in which the stop began.</summary>
    private static NodeText? FindObstacle(ResourceStatus resource, RecordedStop stop) =>
        stop is { Reason: StopReason.NodeIneligible or StopReason.Failed, Origin: "" }
            ? resource.Obstacles.Where(each => each.Node == stop.Node).Select(static each => each.Reason).FirstOrDefault()
            : null;

    /// <summary>If a lease expired during a membership change, the keeper's report follows the new era's first state.</summary>
    private OutageCause? FindExpiredLease(NodeId from) =>
        IsNewEra && membership.FindLeaseExpiry(at) is not null ? DescribeLeaseExpiry(from, null) : null;

    private OutageCause DescribeFailure(NodeId node, string reason) =>
        new(OutageCause.Failed, $"it failed on {NameOf(node)}: {reason.TrimEnd('.')}");

    private string NameOf(NodeId node) => current.GetDisplayName(node);
}

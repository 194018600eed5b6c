using Membership.Daemon.Configuration;
using Membership.Daemon.Views;
using Membership.Failover;
using Membership.Links;

namespace Membership.Daemon.History;

/// <summary>Determines from one resource state why resources stopped serving. The placement reason explains only the new node.</summary>
/// <remarks>The cause is taken when service ends. Later, a lost node may be back and a failure cleared.</remarks>
/// <param name="state">The state in which service ended.</param>
/// <param name="at">The time of that state.</param>
/// <param name="tracked">The tracked state of each resource.</param>
/// <param name="membership">The departures of nodes.</param>
/// <param name="current">The active configuration, used for node names.</param>
internal sealed class OutageCauseFinder(
    FailoverState state,
    DateTimeOffset at,
    IReadOnlyDictionary<string, TrackedResource> tracked,
    MembershipTimeline membership,
    CurrentConfiguration current)
{
    /// <summary>The keepers' reports of ended resources that were applied since the previous primary state.</summary>
    public required ILookup<string, (NodeId Sender, Operation.Ended Report)> Ends { get; init; }

    /// <summary>The resources section has changed with this state.</summary>
    public required bool IsConfigurationNew { get; init; }

    /// <summary>This is the first state after a membership change.</summary>
    public required bool IsNewEra { get; init; }

    /// <param name="resource">The resource's new status.</param>
    /// <param name="served">Its last status in which it was running.</param>
    public OutageCause Find(ResourceStatus resource, ResourceStatus served)
    {
        if (served.Owner is not { } from) return OutageCause.None;

        // If the owner still holds the resource, it was not interrupted, even if this node had lost sight of it.
        var isStillHeld = (resource.Owner, resource.StartNumber) == (from, served.StartNumber);
        var cause = isStillHeld ? null : FindDeparture(from) ?? FindLapsedLease(from);
        return Refine(cause ?? FindTrouble(resource, from) ?? FindDecision(resource, from) ?? OutageCause.None, served);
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
            ReasonCodes.HeldCheckFails => new(OutageCause.Failed, $"it failed its check on {NameOf(from)} while on hold"),
            ReasonCodes.HeldNotRunning => new(OutageCause.External, $"it stopped on {NameOf(from)} while on hold"),
            ReasonCodes.ExternalRestart => new(OutageCause.External, $"it was restarted on {NameOf(from)} outside the cluster"),
            _ => null,
        };
        return cause is null ? null : cause with { SameAsReasonCode = resource.Code };
    }

    /// <summary>Returns why the cluster decided to stop a resource, or null if nothing suggests that it did.</summary>
    private OutageCause? FindDecision(ResourceStatus resource, NodeId from)
    {
        if (resource.IsRemoved)
            return new(OutageCause.Configuration, "it was removed from the configuration") { SameAsReasonCode = ReasonCodes.Removed };
        if (resource.IsStopped)
            return new(OutageCause.OperatorStop, "an operator stopped it") { SameAsReasonCode = ReasonCodes.StoppedByOperator };
        if (resource.MovedTo is { } moved && moved == resource.Wanted && moved != from)
            return new(OutageCause.OperatorMove, $"an operator moved it to node {NameOf(moved)}") { SameAsReasonCode = ReasonCodes.Moved };
        if (state.Standby.Contains(from)) return new(OutageCause.Standby, $"{NameOf(from)} is in standby");
        foreach (var obstacle in resource.Obstacles)
        {
            if (obstacle.Node == from && resource.Wanted != from) return DescribeObstacle(obstacle);
        }

        if (FindLeaderCause(resource, from) is { } leader) return leader;
        if (resource.Wanted is { } target && target != from) return FindMoveCause(resource, target);
        if (HasNewSettings(resource)) return new(OutageCause.Configuration, "it was restarted because its settings changed");
        if (resource.State != ResourceState.Stopping || resource.Wanted != from || resource.Code == ReasonCodes.Unspecified) return null;
        var restarted = resource.Spec.With is null ? "it" : "it or a resource that it runs with";
        return new(OutageCause.OperatorRestart, $"an operator restarted {restarted}");
    }

    private OutageCause DescribeObstacle(Obstacle obstacle) => obstacle.Code switch
    {
        ReasonCodes.Leaving => new(OutageCause.NodeLeft, $"{NameOf(obstacle.Node)} is shutting down"),
        ReasonCodes.NotAllowed => new(OutageCause.Configuration, $"the configuration changed: {WithNames(obstacle.Reason)}"),
        ReasonCodes.TooManyFailures => new(OutageCause.Failed, WithNames(obstacle.Reason)),
        _ => new(OutageCause.NodeIneligible, WithNames(obstacle.Reason)),
    };

    /// <summary>A follower stops first, so its leader's cause may have to be determined while the leader is still running.</summary>
    private OutageCause? FindLeaderCause(ResourceStatus resource, NodeId from)
    {
        if (state.Resources.FirstOrDefault(other => other.Spec.Name == resource.Spec.With) is not { } leader) return null;
        if (!tracked.TryGetValue(leader.Spec.Name, out var known)) return null;
        if (IsConfigurationNew && resource.Spec.With != tracked[resource.Spec.Name].Previous.Spec.With)
            return new(OutageCause.Configuration, $"the configuration changed: it now runs with {leader.Spec.Name}");
        var cause = known.Serving is { } served ? Find(leader, served) : known.Outage?.Cause ?? OutageCause.None;
        var staysRunning = leader.State == ResourceState.Running && leader.Wanted == from;
        if (staysRunning && cause.Code is not (OutageCause.Configuration or OutageCause.Leader)) return null;
        var change = leader.Wanted is null ? "stopped" : leader.Wanted == from ? "restarted" : "moved";
        var why = cause.Text.Length > 0 ? $" ({cause.Text})" : "";
        return new(OutageCause.Leader, $"it runs with {leader.Spec.Name}, which {change}{why}");
    }

    private OutageCause? FindMoveCause(ResourceStatus resource, NodeId target)
    {
        if (IsConfigurationNew) return new(OutageCause.Configuration, "the configuration changed");
        return resource.State == ResourceState.Stopping && resource.Spec.Prefer.Contains(target)
            ? new(OutageCause.Failback, $"it failed back to {NameOf(target)}")
            : null;
    }

    private bool HasNewSettings(ResourceStatus resource) =>
        tracked[resource.Spec.Name].StartedSpec is var started
        && (started.Type, started.Settings) != (resource.Spec.Type, resource.Spec.Settings);

    /// <summary>If a lease expired during a membership change, the keeper's report follows the new era's first state.</summary>
    private OutageCause? FindLapsedLease(NodeId from) =>
        IsNewEra && membership.FindLeaseExpiry(at) is not null ? DescribeLeaseExpiry(from, null) : null;

    private OutageCause DescribeLeaseExpiry(NodeId node, DateTimeOffset? since)
    {
        var (code, why) = membership.HasRegainedQuorum(at)
            ? (OutageCause.QuorumLost, "that node had no quorum")
            : (OutageCause.LeaseExpired, "that node's lease expired");
        return new(code, $"it was stopped on {NameOf(node)} because {why}") { Since = since ?? membership.FindLeaseExpiry(at) };
    }

    private OutageCause DescribeFailure(NodeId node, string reason) =>
        new(OutageCause.Failed, $"it failed on {NameOf(node)}: {WithNames(reason).TrimEnd('.')}");

    private string NameOf(NodeId node) => current.GetDisplayName(node);

    private string WithNames(string text) => ReplicatedText.ReplaceNodeIdsWithNames(text, current.NameOf);
}

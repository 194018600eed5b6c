using Membership.Dlm;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Node;
using Membership.Quorum;
using ConfigurationDifference = Membership.V1.ConfigurationDifference;

namespace Membership.Daemon.Timeline;

/// <summary>Something that happened to the cluster, as one node saw it. Nodes and resources are given by name.</summary>
internal abstract record ClusterEvent
{
    private ClusterEvent(Instant at) => At = at;

    public Instant At { get; }

    /// <summary>The same on all nodes that see the event, including those on release 0.3.0. Empty if only this node can see it.</summary>
    public string Id { get; init; } = "";

    /// <summary>The event happened at an unknown time before <see cref="At"/>, while this daemon was not in the primary view.</summary>
    public bool IsLate { get; init; }

    /// <summary>The state of the cluster just after the event.</summary>
    public ClusterPicture Picture { get; init; } = ClusterPicture.Unknown;

    /// <summary>For a failure of a service, and for the stops and starts that it causes: that service's failures so far.</summary>
    public FailureSeries? Series { get; init; }

    /// <summary>Nodes have entered the view.</summary>
    /// <param name="IsFirstView">This daemon has just started, so it is the one that joins.</param>
    public sealed record NodesJoined(Instant At, IReadOnlyList<string> Nodes, IReadOnlyList<string> Members, bool IsFirstView)
        : ClusterEvent(At);

    /// <summary>Nodes have dropped out of the view without notice.</summary>
    public sealed record NodesLost(Instant At, IReadOnlyList<string> Nodes, IReadOnlyList<string> Members) : ClusterEvent(At);

    /// <summary>Nodes have left the view after announcing it.</summary>
    /// <param name="Announcement">The ordered announcement, if a single node has left with one.</param>
    public sealed record NodesLeft(Instant At, IReadOnlyList<string> Nodes, IReadOnlyList<string> Members, Operation? Announcement)
        : ClusterEvent(At);

    /// <summary>This node has gained or lost quorum.</summary>
    public sealed record QuorumChanged(Instant At, QuorumState State) : ClusterEvent(At);

    /// <summary>A link between this node and a member has gone down or come up, and has stayed so.</summary>
    public sealed record LinkChanged(Instant At, string Node, LinkId Link, bool IsUp) : ClusterEvent(At);

    /// <summary>This node has ridden out a disturbance.</summary>
    public sealed record Disturbed(Instant At, NodeLogEvent.Disturbance Disturbance) : ClusterEvent(At);

    /// <summary>The locks of a departed node's clients have been released.</summary>
    public sealed record LocksFreed(Instant At, LocksFreedByDaemonFailure Locks, bool HasLeftOrderly) : ClusterEvent(At);

    /// <summary>The fencing of a node has taken a step.</summary>
    /// <param name="IsRepeated">The step is a confirmation that a restarted daemon has taken over from its predecessor.</param>
    public sealed record Fencing(Instant At, string Node, FencingEvent Step, bool IsRepeated) : ClusterEvent(At);

    /// <summary>Another configuration has become active.</summary>
    public sealed record Reconfigured(Instant At, IReadOnlyList<ConfigurationDifference> Differences) : ClusterEvent(At);

    /// <summary>A service has failed while it ran, or for the first time in its outage while it started on that node.</summary>
    public sealed record ServiceFailed(Instant At, string Name, string Node, string Reason, bool IsFailedStart) : ClusterEvent(At);

    /// <summary>A service has another <see cref="ResourceSituation"/>. If it is running, that ends its outage.</summary>
    public sealed record ServiceChanged(Instant At, ResourceStatus Status, string? Owner) : ClusterEvent(At)
    {
        /// <summary>The node on which the service ran before, if that is known.</summary>
        public string? From { get; init; }

        public OutageCause Cause { get; init; } = OutageCause.None;

        /// <summary>When the service stopped serving. Null if it has not, or if the time is not known.</summary>
        public Instant? DownSince { get; init; }

        public int FailedStartCount { get; init; }

        public IReadOnlyList<string> FailedStartNodes { get; init; } = [];
    }

    /// <summary>A service is no longer in the configuration, and has ended or been left alone.</summary>
    public sealed record ServiceRemoved(Instant At, ResourceStatus Last) : ClusterEvent(At);

    /// <summary>The host has reported something from which the timeline concludes nothing, such as an operator's command.</summary>
    public sealed record Noted(Instant At, string Kind, string Text, IReadOnlyList<string> About, string Reason) : ClusterEvent(At);
}

/// <summary>The failures in the <see cref="ServiceRecord"/> of a service.</summary>
/// <param name="Since">The time of the first. It identifies the series.</param>
internal sealed record FailureSeries(string Service, Instant Since, int Count, RunFailureKind? LastKind);

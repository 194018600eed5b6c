using Membership.Checkpoints;
using Membership.Configuration;
using Membership.Daemon.Metrics;
using Membership.Daemon.Ring;
using Membership.Daemon.Views;
using Membership.Dlm;
using Membership.Links;
using Membership.Quorum;
using Membership.Totem;

namespace Membership.Daemon.Telemetry;

/// <summary>A snapshot of all the data that metrics and health checks read.</summary>
/// <param name="Identity">The identity of this daemon.</param>
/// <param name="Ring">The most recent sample from the ring thread.</param>
/// <param name="IsFresh">
/// False if the ring thread did not respond in time. <paramref name="Ring"/> then holds the last known values.
/// </param>
/// <param name="Process">The process-level measurements.</param>
internal sealed record TelemetrySnapshot(DaemonIdentity Identity, RingTelemetrySnapshot Ring, bool IsFresh, ProcessMetricsSnapshot Process)
{
    /// <summary>The current problems, as detected by this node or reported by other nodes.</summary>
    public IReadOnlyList<V1.Problem> Problems { get; init; } = [];

    /// <summary>The configuration that was active when the ring sample was taken.</summary>
    public ClusterConfiguration Configuration => Ring.Configuration;
}

/// <summary>The telemetry values that the ring thread owns, copied on that thread in one step.</summary>
internal sealed record RingTelemetrySnapshot(
    ClusterConfiguration Configuration,
    Instant Now,
    TotemState State,
    bool HasView,
    IReadOnlyList<(NodeId Node, NodeMembershipState NodeStates)> NodeStates,
    IReadOnlyList<PeerStatus> Peers,
    QuorumState Quorum,
    long FramesResent,
    long FramesDuplicate,
    long TokenLosses,
    long QuorumMalformed,
    int QueuedMessages,
    IReadOnlyList<(LinkId Link, long BytesReceived, long BytesSent)> Links,
    IReadOnlyList<(string Reason, long Count)> Dropped,
    RingMetricsSnapshot Metrics,
    ResourceMetricsSnapshot Resources,
    LockStatistics Locks)
{
    /// <summary>The state of the checkpoints, or null if the cluster uses none.</summary>
    public CheckpointStatus? Checkpoints { get; init; }

    /// <summary>Copies the current values. Call only on the ring thread.</summary>
    public static RingTelemetrySnapshot Capture(
        RingQueryContext ring,
        MembershipStatusTracker states,
        ClusterConfiguration configuration,
        RingMetrics metrics,
        IReadOnlyList<string> exportedGroups) => new(
        configuration,
        ring.Now,
        ring.Node.RingState,
        ring.Node.View is not null,
        [.. configuration.Nodes.Select(node => (node.Id, states[node.Id].Standing))],
        ring.Node.Links.GetPeerStatuses(ring.Now),
        ring.Node.Quorum,
        ring.Node.RingCounters.FramesResent,
        ring.Node.RingCounters.FramesDuplicate,
        ring.Node.RingCounters.TokenLosses,
        ring.Node.MalformedQuorumMessageCount,
        ring.Node.QueuedMessages,
        [.. ring.LinkCounters.Select(link => (link.Link, link.BytesReceived, link.BytesSent))],
        [.. EnumNames.DropReasons.Select(r => (r.Name, ring.Node.Links.GetDropCount(r.Reason)))],
        metrics.TakeSnapshot(ring.Now, exportedGroups),
        metrics.Resources.TakeSnapshot(ring.Now),
        ring.Node.Locks.Statistics)
        { Checkpoints = ring.Node.Checkpoints.GetStatus(ring.Now) };
}

using Membership.Checkpoints;
using Membership.Configuration;
using Membership.Daemon.Metrics;
using Membership.Daemon.Ring;
using Membership.Links;
using Membership.Node;
using Membership.Quorum;
using Membership.Totem;

namespace Membership.Daemon.Views;

/// <summary>The ring state that the status output needs, copied on the ring thread in one step.</summary>
/// <param name="Configuration">
/// The configuration that was active at the time. Node sets and per-node lists are indexed by positions in its node table.
/// </param>
internal sealed record RingSnapshot(
    ClusterConfiguration Configuration,
    Instant Now,
    TotemState State,
    View? View,
    QuorumState Quorum,
    Quorum.NodeText PendingConfigurationReason,
    NodeSet Reachable,
    IReadOnlyList<PeerStatus> Peers,
    IReadOnlyList<(NodeMembershipState NodeStates, Instant Since)> NodeStates,
    IReadOnlyList<string> AbsenceReasons,
    IReadOnlyList<int> GroupCounts,
    IReadOnlyDictionary<string, long> Counters,
    IReadOnlyDictionary<string, long> Dropped)
{
    /// <summary>The nodes with an intact tripwire (an idle TCP connection), which shows that their host is still up.</summary>
    public NodeSet ConnectedTripwires { get; init; }

    /// <summary>The time since the ring thread last stalled (was not scheduled for a while), or null if it never stalled.</summary>
    public TimeSpan? TimeSinceLastStall { get; init; }

    /// <summary>True while long leases with unknown locks block all locks.</summary>
    public bool HasUnlistedLeases { get; init; }

    /// <summary>The state of the checkpoints, or null if the cluster uses none.</summary>
    public CheckpointStatus? Checkpoints { get; init; }

    public IReadOnlyList<ReplicatedStateSnapshot> ReplicatedStates { get; init; } = [];

    /// <inheritdoc cref="RingThreadMailbox.CheckpointWriteError"/>
    public string? CheckpointWriteError { get; init; }

    /// <inheritdoc cref="RingMetrics.LastDisturbance"/>
    public (NodeLogEvent.Disturbance Event, Instant At)? LastDisturbance { get; init; }

    /// <summary>The state of the managed configuration, or null if no version was ever applied.</summary>
    public DistributionSnapshot? Distribution { get; init; }

    /// <inheritdoc cref="IRingTransport.UnconfiguredNodes"/>
    public IReadOnlyList<NodeId> UnconfiguredNodes { get; init; } = [];

    /// <inheritdoc cref="IRingTransport.DisowningNodes"/>
    public IReadOnlyList<NodeId> DisowningNodes { get; init; } = [];

    /// <summary>The links whose socket cannot be bound.</summary>
    public IReadOnlyList<LinkId> UnboundLinks { get; init; } = [];

    /// <summary>Copies the current ring state. Call only on the ring thread.</summary>
    /// <param name="ring">The ring thread's state.</param>
    /// <param name="states">The membership state of each node.</param>
    /// <param name="metrics">Provides the number of groups in which each node has members.</param>
    /// <param name="configuration">The configuration that is active on the ring thread.</param>
    public static RingSnapshot Capture(
        RingQueryContext ring, MembershipStatusTracker states, RingMetrics metrics, ClusterConfiguration configuration) => new(
        configuration,
        ring.Now,
        ring.Node.RingState,
        ring.Node.View,
        ring.Node.Quorum,
        ring.Node.Configuration.WaitExplanation,
        ring.Node.ReachableNodes,
        ring.Node.GetPeerStatuses(ring.Now),
        [.. configuration.Nodes.Select(node => states[node.Id])],
        [.. configuration.Nodes.Select(node => states.GetAbsenceReason(node.Id, ring.Now))],
        [.. configuration.Nodes.Select(node => metrics.CountGroupsOnNode(node.Id))],
        CollectCounters(ring),
        EnumNames.DropReasons.ToDictionary(r => r.Name, r => ring.Node.Links.GetDropCount(r.Reason)))
        {
            ConnectedTripwires = ring.Tripwires & configuration.NodeTable.All,
            Distribution = DistributionSnapshot.Capture(ring.Node),
            TimeSinceLastStall = metrics.GetTimeSinceLastStall(ring.Now),
            HasUnlistedLeases = ring.Node.Locks.HasCurrentTableInPrimaryView && ring.Node.Locks.UnlistedLeases.Any(),
            Checkpoints = ring.Node.Checkpoints.GetStatus(ring.Now),
            ReplicatedStates = ReplicatedStateSnapshot.CaptureAll(ring.Node),
            CheckpointWriteError = ring.CheckpointWriteError,
            LastDisturbance = metrics.LastDisturbance,
            UnconfiguredNodes = ring.Transport?.UnconfiguredNodes ?? [],
            DisowningNodes = ring.Transport?.DisowningNodes ?? [],
            UnboundLinks = [.. ring.LinkCounters.Where(static link => !link.IsBound).Select(static link => link.Link)],
        };

    // These counter names are documented in docs/reference/status.md and must not change.
    private static Dictionary<string, long> CollectCounters(RingQueryContext ring)
    {
        var totem = ring.Node.RingCounters;
        var counters = new Dictionary<string, long>
        {
            ["tokens_received"] = totem.TokensReceived,
            ["tokens_dropped"] = totem.TokensDropped,
            ["tokens_resent"] = totem.TokensResent,
            ["frames_sent"] = totem.FramesSent,
            ["frames_resent"] = totem.FramesResent,
            ["frames_received"] = totem.FramesReceived,
            ["frames_duplicate"] = totem.FramesDuplicate,
            ["frames_foreign"] = totem.FramesFromOtherRings,
            ["messages_sent"] = totem.MessagesSent,
            ["messages_delivered"] = totem.MessagesDelivered,
            ["bytes_delivered"] = totem.BytesDelivered,
            ["regular_views"] = totem.ViewsInstalled,
            ["gathers"] = totem.GatherCount,
            ["token_losses"] = totem.TokenLosses,
            ["malformed"] = totem.MalformedPackets,
            ["rotation_ns"] = totem.LastRotationNanoseconds,
            ["queued_bytes"] = ring.Node.QueuedBytes,
            ["tripwires"] = ring.Tripwires.Count,
        };
        foreach (var link in ring.LinkCounters)
        {
            var prefix = $"link_{char.ToLowerInvariant(link.Link.Name)}_";
            counters[prefix + "bound"] = link.IsBound ? 1 : 0;
            counters[prefix + "datagrams_received"] = link.DatagramsReceived;
            counters[prefix + "bytes_received"] = link.BytesReceived;
            counters[prefix + "datagrams_sent"] = link.DatagramsSent;
            counters[prefix + "bytes_sent"] = link.BytesSent;
            counters[prefix + "send_no_room"] = link.SendBufferFullDrops;
            counters[prefix + "send_too_long"] = link.SendTooLongDrops;
            counters[prefix + "send_unreachable"] = link.SendUnreachableDrops;
            counters[prefix + "send_other_error"] = link.SendOtherErrorDrops;
            counters[prefix + "port_unreachable"] = link.PortUnreachableErrors;
            counters[prefix + "unknown_source"] = link.UnknownSourceDatagrams;
            counters[prefix + "discarded"] = link.DiscardedAfterStall;
            counters[prefix + "fault_dropped"] = link.FaultInjectionDrops;
        }
        return counters;
    }
}

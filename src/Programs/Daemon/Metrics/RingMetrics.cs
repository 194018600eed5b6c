using Membership.Cpg;
using Membership.Links;
using Membership.Node;
using Membership.Totem;

namespace Membership.Daemon.Metrics;

/// <summary>The reason why a new regular view was installed.</summary>
internal enum ViewChangeCause
{
    /// <summary>One or more nodes joined.</summary>
    Join,

    /// <summary>Nodes left gracefully, and no node failed.</summary>
    Leave,

    /// <summary>At least one node failed or became unreachable.</summary>
    Crash,

    /// <summary>Partitions that had formed their own rings merged.</summary>
    Merge,

    /// <summary>The ring was re-formed with the same nodes.</summary>
    Config,
}

/// <summary>
/// Collects the ring thread's metrics that the protocol core does not count itself. Use only on the ring thread. Does not allocate per
/// message.
/// </summary>
/// <param name="self">The id of the local node.</param>
/// <param name="isKeeperResponding">
/// Returns whether the local keeper (the privileged resource executor) responds, or null if this node has no keeper.
/// </param>
internal sealed class RingMetrics(NodeId self, Func<bool?>? isKeeperResponding = null)
{
    /// <summary>The metrics about failover resources.</summary>
    public ResourceMetrics Resources { get; } = new(isKeeperResponding ?? (static () => null));

    /// <summary>The last disturbance that this node rode out, and when it ended; null if there was none.</summary>
    public (NodeLogEvent.Disturbance Event, Instant At)? LastDisturbance { get; private set; }

    /// <summary>The inputs that recently took the most CPU time on the ring thread.</summary>
    public SlowestInputs Inputs { get; } = new();

    /// <summary>
    /// The number of this node's in-flight messages whose acceptance time is kept. Delivery latency is not measured for older messages.
    /// Must be a power of two.
    /// </summary>
    public const int TimedMessagesMax = 16_384;

    /// <summary>The upper bound of the health score, which rises by one with each stall of the ring thread.</summary>
    public const int HealthScoreMax = 8;

    /// <summary>The health score drops by one after each interval of this length without a stall.</summary>
    private static readonly TimeSpan HealthScoreDecayInterval = TimeSpan.FromSeconds(30);

    /// <summary>
    /// A node that drops out of the view within this time after announcing its departure counts as a graceful leave, not a crash.
    /// </summary>
    private static readonly TimeSpan GracefulLeaveWindow = TimeSpan.FromSeconds(10);

    private readonly long[] _acceptedAt = new long[TimedMessagesMax];
    private readonly long[] _deliveredCountByLevel = new long[2];
    private readonly long[] _sentCountByLevel = new long[2];
    private readonly long[] _viewCountByCause = new long[Enum.GetValues<ViewChangeCause>().Length];
    private readonly DurationHistogram[] _deliveryLatencyByLevel = [new(), new()];
    private readonly DurationHistogram _tokenRotationDurations = new();
    private readonly DurationHistogram _tokenVisitDurations = new();
    private readonly DurationHistogram _viewChangeDurations = new();
    private readonly DurationHistogram _stallDurations = new();
    private readonly DurationHistogram _disturbanceDurations = new();
    private readonly Dictionary<NodeId, Instant> _leaveAnnouncedAt = [];
    private readonly Dictionary<string, int> _memberCountByGroup = new(StringComparer.Ordinal);
    private readonly Dictionary<NodeId, int> _groupCountByNode = [];
    private long _groupMemberCount;
    private long _tokenRotationCount;
    private ulong _lastAcceptedCounter;
    private View? _view;
    private Instant? _viewChangeStartedAt;
    private Instant? _lastStallAt;
    private TimeSpan _backpressurePauseTime;
    private int _healthScore;
    private Instant _healthScoreUpdatedAt;

    /// <summary>Records the time at which the node accepted a client message for sending.</summary>
    public void RecordMessageAccepted(ulong counter, Instant now)
    {
        _acceptedAt[counter & (TimedMessagesMax - 1)] = now.Nanoseconds;
        _lastAcceptedCounter = counter;
    }

    /// <summary>Counts a delivered client message and, if this node sent it, records its delivery latency.</summary>
    public void RecordMessageDelivered(in Delivery delivery, bool isOwn, Instant now)
    {
        var level = (int)delivery.Level;
        _deliveredCountByLevel[level]++;
        if (!isOwn) return;
        _sentCountByLevel[level]++;
        if (_lastAcceptedCounter - delivery.Counter < TimedMessagesMax)
            _deliveryLatencyByLevel[level].Add(now.Nanoseconds - _acceptedAt[delivery.Counter & (TimedMessagesMax - 1)]);
    }

    /// <summary>Records one token visit, which lasts from the token's arrival until it is forwarded or held.</summary>
    /// <param name="duration">The time that this node spent processing the token.</param>
    /// <param name="rotations">The number of token rotations measured so far.</param>
    /// <param name="rotationNanoseconds">The duration of the most recent rotation.</param>
    public void RecordTokenVisit(TimeSpan duration, long rotations, long rotationNanoseconds)
    {
        _tokenVisitDurations.Add(duration);
        if (rotations == _tokenRotationCount) return;
        _tokenRotationCount = rotations;
        _tokenRotationDurations.Add(rotationNanoseconds);
    }

    /// <summary>Records the duration and cause of a view change. Ignores transitional views.</summary>
    public void RecordViewInstalled(View view, Instant now)
    {
        if (view.IsTransitional) return;
        if (_viewChangeStartedAt is { } since) _viewChangeDurations.Add(now - since);
        _viewChangeStartedAt = null;
        if (_view is { } before) _viewCountByCause[(int)ClassifyViewChange(before, view, now)]++;
        _view = view;
    }

    /// <summary>Updates the metrics from a node event: the start of a view change, a stall, a disturbance or a leave.</summary>
    public void RecordNodeEvent(NodeLogEvent fact, Instant now)
    {
        switch (fact)
        {
            case NodeLogEvent.Ring { Event: TotemLogEvent.Gathering }:
                _viewChangeStartedAt ??= now;
                break;
            case NodeLogEvent.Ring { Event: TotemLogEvent.LocalNodeStalled stalled }:
                _stallDurations.Add(stalled.Duration);
                _lastStallAt = now;
                _healthScore = Math.Min(HealthScoreMax, GetHealthScore(now) + 1);
                _healthScoreUpdatedAt = now;
                break;
            case NodeLogEvent.Disturbance disturbance:
                _disturbanceDurations.Add(disturbance.Duration);
                LastDisturbance = (disturbance, now);
                break;
            case NodeLogEvent.Peer { Reason: PeerChangeReason.Left } left:
                _leaveAnnouncedAt[left.Node] = now;
                break;
        }
    }

    /// <summary>Adds to the time that the ring thread paused so that slow clients could catch up.</summary>
    public void RecordBackpressurePause(TimeSpan duration) => _backpressurePauseTime += duration;

    /// <summary>Updates the group and member counts after a group membership change.</summary>
    public void RecordGroupChange(GroupChange change)
    {
        if (change.Members.Count == 0) _memberCountByGroup.Remove(change.Group);
        else _memberCountByGroup[change.Group] = change.Members.Count;
        _groupMemberCount += change.Joined.Count - change.Left.Count;
        for (var at = 0; at < change.Joined.Count; at++)
        {
            var node = change.Joined[at].Node;
            var isFirstOfNode = at == 0 || change.Joined[at - 1].Node != node;   // Members are sorted by node id.
            if (isFirstOfNode && CountMembersOnNode(node, change.Members) == CountMembersOnNode(node, change.Joined))
                _groupCountByNode[node] = CountGroupsOnNode(node) + 1;
        }
        for (var at = 0; at < change.Left.Count; at++)
        {
            var node = change.Left[at].Node;
            var isFirstOfNode = at == 0 || change.Left[at - 1].Node != node;
            if (isFirstOfNode && CountMembersOnNode(node, change.Members) == 0) _groupCountByNode[node] = CountGroupsOnNode(node) - 1;
        }
    }

    /// <summary>Returns the time since the ring thread last stalled (was not scheduled for a while), or null if it never stalled.</summary>
    public TimeSpan? GetTimeSinceLastStall(Instant now) => _lastStallAt is { } stall ? now - stall : null;

    /// <summary>Returns the number of groups that have at least one member on the given node.</summary>
    public int CountGroupsOnNode(NodeId node) => _groupCountByNode.GetValueOrDefault(node);

    /// <summary>Returns a snapshot that other threads can read.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="exportedGroups">The groups whose member counts are exported individually, by group name.</param>
    public RingMetricsSnapshot TakeSnapshot(Instant now, IReadOnlyList<string> exportedGroups) => new(
        [.. _deliveredCountByLevel], [.. _sentCountByLevel], [.. _viewCountByCause],
        [_deliveryLatencyByLevel[0].TakeSnapshot(), _deliveryLatencyByLevel[1].TakeSnapshot()],
        _tokenRotationDurations.TakeSnapshot(), _tokenVisitDurations.TakeSnapshot(), _viewChangeDurations.TakeSnapshot(),
        _stallDurations.TakeSnapshot(),
        GetTimeSinceLastStall(now), GetHealthScore(now), _backpressurePauseTime,
        _memberCountByGroup.Count, _groupMemberCount,
        [.. exportedGroups.Select(group => (group, _memberCountByGroup.GetValueOrDefault(group)))], Inputs.GetPeakCpuTimes(now),
        _disturbanceDurations.TakeSnapshot(), LastDisturbance?.Event.Margin);

    private static int CountMembersOnNode(NodeId node, IReadOnlyList<GroupMember> members)
    {
        var count = 0;
        for (var at = 0; at < members.Count; at++)
        {
            if (members[at].Node == node) count++;
        }
        return count;
    }

    private int GetHealthScore(Instant now) => Math.Max(0, _healthScore - (int)((now - _healthScoreUpdatedAt) / HealthScoreDecayInterval));

    // A lost node takes precedence over joining nodes. A single joiner counts as a join. Several nodes that join a multi-node view at once
    // are taken to come from another ring, which counts as a merge.
    private ViewChangeCause ClassifyViewChange(View before, View view, Instant now)
    {
        var lost = before.Members.Where(member => !view.Members.Contains(member)).ToList();
        if (lost.Count > 0)
            return lost.TrueForAll(member => HasAnnouncedLeave(member.Node, now)) ? ViewChangeCause.Leave : ViewChangeCause.Crash;
        if (view.Joined.Count == 0) return ViewChangeCause.Config;
        return view.Joined.Count > 1 && before.Members.Any(member => member.Node != self) ? ViewChangeCause.Merge : ViewChangeCause.Join;
    }

    private bool HasAnnouncedLeave(NodeId node, Instant now) =>
        _leaveAnnouncedAt.TryGetValue(node, out var at) && now - at < GracefulLeaveWindow;
}

/// <summary>
/// A snapshot of <see cref="RingMetrics"/>. The message lists are indexed by delivery level, and the view counts by
/// <see cref="ViewChangeCause"/>.
/// </summary>
internal sealed record RingMetricsSnapshot(
    IReadOnlyList<long> Delivered,
    IReadOnlyList<long> Sent,
    IReadOnlyList<long> Views,
    IReadOnlyList<DurationHistogramSnapshot> Delivery,
    DurationHistogramSnapshot Rotation,
    DurationHistogramSnapshot TokenVisitDurations,
    DurationHistogramSnapshot ViewChange,
    DurationHistogramSnapshot Stall,
    TimeSpan? GetTimeSinceLastStall,
    int GetHealthScore,
    TimeSpan BackpressurePauseTime,
    int Groups,
    long GroupMembers,
    IReadOnlyList<(string Group, int Members)> ExportedGroups,
    IReadOnlyList<(string Input, TimeSpan Processor)> SlowestInputs,
    DurationHistogramSnapshot Disturbances,
    TimeSpan? LastDisturbanceMargin);

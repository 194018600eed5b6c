using Membership.Cpg;
using Membership.Links;
using Membership.Node;
using Membership.Totem;

namespace Membership.Daemon.Counting;

/// <summary>The reason why a new regular view was installed.</summary>
internal enum ViewCause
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

/// <summary>Collects the ring thread's metrics that the protocol core does not count itself. Use only on the ring thread. Does not allocate per message.</summary>
/// <param name="self">The id of the local node.</param>
/// <param name="keeperAnswers">Returns whether the local keeper (the privileged resource executor) responds, or null if this node has no keeper.</param>
internal sealed class RingMetrics(NodeId self, Func<bool?>? keeperAnswers = null)
{
    /// <summary>The metrics about failover resources.</summary>
    public ResourceMetrics Resources { get; } = new(keeperAnswers ?? (static () => null));

    /// <summary>The inputs that recently took the most CPU time on the ring thread.</summary>
    public SlowestInputs Inputs { get; } = new();

    /// <summary>The number of this node's in-flight messages whose acceptance time is kept. Delivery latency is not measured for older messages. Must be a power of two.</summary>
    public const int AcceptedMax = 16_384;

    /// <summary>The upper bound of the health score, which rises by one with each stall of the ring thread.</summary>
    public const int HealthScoreMax = 8;

    /// <summary>The health score drops by one after each interval of this length without a stall.</summary>
    private static readonly TimeSpan HealthForgets = TimeSpan.FromSeconds(30);

    /// <summary>A node that drops out of the view within this time after announcing its departure counts as a graceful leave, not a crash.</summary>
    private static readonly TimeSpan GoodbyeKept = TimeSpan.FromSeconds(10);

    private readonly long[] _acceptedAt = new long[AcceptedMax];
    private readonly long[] _delivered = new long[2];
    private readonly long[] _sent = new long[2];
    private readonly long[] _views = new long[Enum.GetValues<ViewCause>().Length];
    private readonly DurationHistogram[] _delivery = [new(), new()];
    private readonly DurationHistogram _rotation = new();
    private readonly DurationHistogram _visit = new();
    private readonly DurationHistogram _viewChange = new();
    private readonly DurationHistogram _stall = new();
    private readonly Dictionary<NodeId, Instant> _goodbyes = [];
    private readonly Dictionary<string, int> _groups = new(StringComparer.Ordinal);
    private readonly Dictionary<NodeId, int> _groupsOfNodes = [];
    private long _groupMembers;
    private long _rotations;
    private ulong _lastAccepted;
    private View? _view;
    private Instant? _changeSince;
    private Instant? _lastStall;
    private TimeSpan _stoodBack;
    private int _healthScore;
    private Instant _healthAt;

    /// <summary>Records the time at which the node accepted a client message for sending.</summary>
    public void Accepted(ulong counter, Instant now)
    {
        _acceptedAt[counter & (AcceptedMax - 1)] = now.Nanoseconds;
        _lastAccepted = counter;
    }

    /// <summary>Counts a delivered client message and, if this node sent it, records its delivery latency.</summary>
    public void Delivered(in Delivery delivery, bool isOwn, Instant now)
    {
        var level = (int)delivery.Level;
        _delivered[level]++;
        if (!isOwn) return;
        _sent[level]++;
        if (_lastAccepted - delivery.Counter < AcceptedMax) _delivery[level].Add(now.Nanoseconds - _acceptedAt[delivery.Counter & (AcceptedMax - 1)]);
    }

    /// <summary>Records one token visit, which lasts from the token's arrival until it is forwarded or held.</summary>
    /// <param name="duration">The time that this node spent processing the token.</param>
    /// <param name="rotations">The number of token rotations measured so far.</param>
    /// <param name="rotationNanoseconds">The duration of the most recent rotation.</param>
    public void TokenVisit(TimeSpan duration, long rotations, long rotationNanoseconds)
    {
        _visit.Add(duration);
        if (rotations == _rotations) return;
        _rotations = rotations;
        _rotation.Add(rotationNanoseconds);
    }

    /// <summary>Records the duration and cause of a view change. Ignores transitional views.</summary>
    public void ViewInstalled(View view, Instant now)
    {
        if (view.Transitional) return;
        if (_changeSince is { } since) _viewChange.Add(now - since);
        _changeSince = null;
        if (_view is { } before) _views[(int)CauseOf(before, view, now)]++;
        _view = view;
    }

    /// <summary>Updates the metrics from a node event: the start of a view change, a stall or a peer's graceful leave.</summary>
    public void Fact(NodeFact fact, Instant now)
    {
        switch (fact)
        {
            case NodeFact.Ring { Fact: TotemFact.Gathering }:
                _changeSince ??= now;
                break;
            case NodeFact.Ring { Fact: TotemFact.Stalled stalled }:
                _stall.Add(stalled.For);
                _lastStall = now;
                _healthScore = Math.Min(HealthScoreMax, HealthScore(now) + 1);
                _healthAt = now;
                break;
            case NodeFact.Peer { Reason: PeerReason.Left } left:
                _goodbyes[left.Node] = now;
                break;
        }
    }

    /// <summary>Adds to the time that the ring thread paused so that slow clients could catch up.</summary>
    public void StoodBack(TimeSpan duration) => _stoodBack += duration;

    /// <summary>Updates the group and member counts after a group membership change.</summary>
    public void GroupChanged(GroupChange change)
    {
        if (change.Members.Count == 0) _groups.Remove(change.Group);
        else _groups[change.Group] = change.Members.Count;
        _groupMembers += change.Joined.Count - change.Left.Count;
        for (var at = 0; at < change.Joined.Count; at++)
        {
            var node = change.Joined[at].Node;
            var isItsFirst = at == 0 || change.Joined[at - 1].Node != node;   // Members are sorted by node id.
            if (isItsFirst && MembersOf(node, change.Members) == MembersOf(node, change.Joined)) _groupsOfNodes[node] = GroupsOf(node) + 1;
        }
        for (var at = 0; at < change.Left.Count; at++)
        {
            var node = change.Left[at].Node;
            var isItsFirst = at == 0 || change.Left[at - 1].Node != node;
            if (isItsFirst && MembersOf(node, change.Members) == 0) _groupsOfNodes[node] = GroupsOf(node) - 1;
        }
    }

    /// <summary>Returns the time since the ring thread last stalled (was not scheduled for a while), or null if it never stalled.</summary>
    public TimeSpan? SinceStall(Instant now) => _lastStall is { } stall ? now - stall : null;

    /// <summary>Returns the number of groups that have at least one member on the given node.</summary>
    public int GroupsOf(NodeId node) => _groupsOfNodes.GetValueOrDefault(node);

    /// <summary>Returns a snapshot that other threads can read.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="groupsShown">The groups whose member counts are exported individually, by group name.</param>
    public RingReading Read(Instant now, IReadOnlyList<string> groupsShown) => new(
        [.. _delivered], [.. _sent], [.. _views], [_delivery[0].Read(), _delivery[1].Read()],
        _rotation.Read(), _visit.Read(), _viewChange.Read(), _stall.Read(),
        SinceStall(now), HealthScore(now), _stoodBack,
        _groups.Count, _groupMembers, [.. groupsShown.Select(group => (group, _groups.GetValueOrDefault(group)))], Inputs.Read(now));

    private static int MembersOf(NodeId node, IReadOnlyList<GroupMember> members)
    {
        var count = 0;
        for (var at = 0; at < members.Count; at++)
        {
            if (members[at].Node == node) count++;
        }
        return count;
    }

    private int HealthScore(Instant now) => Math.Max(0, _healthScore - (int)((now - _healthAt) / HealthForgets));

    // A lost node takes precedence over joining nodes. A single joiner counts as a join. Several nodes that join a multi-node view at once are taken to come from another ring, which counts as a merge.
    private ViewCause CauseOf(View before, View view, Instant now)
    {
        var lost = before.Members.Where(member => !view.Members.Contains(member)).ToList();
        if (lost.Count > 0) return lost.TrueForAll(member => SaidGoodbye(member.Node, now)) ? ViewCause.Leave : ViewCause.Crash;
        if (view.Joined.Count == 0) return ViewCause.Config;
        return view.Joined.Count > 1 && before.Members.Any(member => member.Node != self) ? ViewCause.Merge : ViewCause.Join;
    }

    private bool SaidGoodbye(NodeId node, Instant now) => _goodbyes.TryGetValue(node, out var at) && now - at < GoodbyeKept;
}

/// <summary>A snapshot of <see cref="RingMetrics"/>. The message lists are indexed by delivery level, and the view counts by <see cref="ViewCause"/>.</summary>
internal sealed record RingReading(
    IReadOnlyList<long> Delivered,
    IReadOnlyList<long> Sent,
    IReadOnlyList<long> Views,
    IReadOnlyList<DurationCounts> Delivery,
    DurationCounts Rotation,
    DurationCounts Visit,
    DurationCounts ViewChange,
    DurationCounts Stall,
    TimeSpan? SinceStall,
    int HealthScore,
    TimeSpan StoodBack,
    int Groups,
    long GroupMembers,
    IReadOnlyList<(string Group, int Members)> GroupsShown,
    IReadOnlyList<(string Input, TimeSpan Processor)> SlowestInputs);

using Membership.Links;

namespace Membership.Totem;

/// <summary>The ring protocol's state for one peer.</summary>
internal sealed class RingPeerState
{
    /// <summary>The peer's short incarnation id, or 0 if it is unknown.</summary>
    public ulong Incarnation { get; set; }

    /// <summary>True if the link layer reports two-way contact with this incarnation.</summary>
    public bool IsReachable { get; set; }

    /// <summary>True if this incarnation announced that it is leaving.</summary>
    public bool HasLeft { get; set; }

    /// <summary>
    /// True if the peer is excluded from the forming ring because it sent no Join before the consensus timeout. A Join from the peer clears
    /// this.
    /// </summary>
    public bool MissedJoinTimeout { get; set; }

    /// <summary>
    /// True if the peer is excluded from the forming ring regardless of its Joins, because it never agreed or fails to receive.
    /// </summary>
    public bool IsFailed { get; set; }

    /// <summary>True if the peer has sent a Join and is not known to have installed a ring since.</summary>
    public bool IsGathering { get; set; }

    /// <summary>The nodes with which the peer is willing to form a ring, according to its last Join. Valid while it is gathering.</summary>
    public NodeSet? JoinRow { get; set; }

    /// <summary>The nodes with which the peer has two-way contact according to its heartbeats, or null if unknown.</summary>
    public NodeSet? ReachableNodes { get; set; }

    /// <summary>The nodes that are missing from the peer's node table, according to its last Join.</summary>
    public NodeSet NodesMissingFromTable { get; set; }

    /// <summary>The ring that the peer last announced.</summary>
    public RingId AnnouncedRing { get; set; }

    /// <summary>The members of the ring that the peer last announced.</summary>
    public NodeSet RingMembers { get; set; }

    /// <summary>True if the peer's ring announced that it excludes this node.</summary>
    public bool ExcludesLocalNode { get; set; }

    /// <summary>The time until which the peer is excluded from new memberships.</summary>
    public Instant ExcludedUntil { get; set; }

    /// <summary>
    /// The time until which the peer's Joins are ignored after a merge that changed nothing. A change of the peer's connectivity ends this
    /// period early.
    /// </summary>
    public Instant IgnoreJoinsUntil { get; set; }

    /// <summary>The time at which the peer became a member, or <see cref="Instant.Never"/> if it is not a member.</summary>
    public Instant MemberSince { get; set; } = Instant.Never;

    /// <summary>The flap damping state, based on the peer's recent short memberships.</summary>
    public FlapDamper FlapDamping { get; } = new();

    /// <summary>Resets all state for a new incarnation of the peer.</summary>
    public void ResetForIncarnation(ulong incarnation)
    {
        Incarnation = incarnation;
        HasLeft = MissedJoinTimeout = IsFailed = IsGathering = IsReachable = ExcludesLocalNode = false;
        ReachableNodes = JoinRow = null;
        AnnouncedRing = RingId.None;
        RingMembers = NodesMissingFromTable = NodeSet.Empty;
        ExcludedUntil = IgnoreJoinsUntil = default;
        MemberSince = Instant.Never;
        FlapDamping.Reset();
    }
}

/// <summary>
/// Flap damping for a node whose memberships keep ending early. The first two failures are free; after that its links must work
/// without interruption for a hold-down of 1 s or more, doubling up to 60 s.
/// </summary>
internal sealed class FlapDamper
{
    /// <summary>A membership that ends sooner than this counts as a flap.</summary>
    public static readonly TimeSpan FlapThreshold = TimeSpan.FromSeconds(5);

    /// <summary>A membership that lasts this long clears the flap history.</summary>
    public static readonly TimeSpan StableMembershipDuration = TimeSpan.FromSeconds(30);

    private static readonly TimeSpan FlapHistoryWindow = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan HoldDownMin = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan HoldDownMax = TimeSpan.FromSeconds(60);
    private const int ToleratedFlaps = 2;

    private Instant _lastFlapAt;
    private TimeSpan _holdDownDuration;
    private int _flapCount;

    /// <summary>True if the node has flapped too often, and has not been admitted since.</summary>
    public bool AwaitsStableLinks { get; private set; }

    /// <summary>Records a flap and returns how long to exclude the node, counted from <paramref name="now"/>.</summary>
    /// <param name="membershipDuration">The hold-down is at least twice as long, so it outlasts the cable's next working period.</param>
    public TimeSpan RecordFlap(Instant now, TimeSpan membershipDuration = default)
    {
        if (_flapCount > 0 && now - _lastFlapAt > FlapHistoryWindow + _holdDownDuration) Reset();
        _flapCount++;
        _lastFlapAt = now;
        if (_flapCount <= ToleratedFlaps) return TimeSpan.Zero;
        AwaitsStableLinks = true;
        if (IncreaseHoldDown() < membershipDuration * 2) _holdDownDuration = membershipDuration * 2;
        return _holdDownDuration;
    }

    /// <summary>Records that the node is reachable again, and returns how long to exclude it from now on.</summary>
    public TimeSpan RestartHoldDown(Instant now)
    {
        if (!AwaitsStableLinks || now - _lastFlapAt > FlapHistoryWindow) return TimeSpan.Zero;
        _lastFlapAt = now;
        return _holdDownDuration;
    }

    public void OnAdmitted() => AwaitsStableLinks = false;

    /// <summary>
    /// Records that the node fails to receive although its links are up, and returns how long to exclude it. Even the first such failure
    /// excludes the node, and each repeat excludes it for longer.
    /// </summary>
    public TimeSpan RecordReceiveFailure(Instant now)
    {
        if (now - _lastFlapAt > FlapHistoryWindow + _holdDownDuration) Reset();
        _flapCount = ToleratedFlaps + 1;
        _lastFlapAt = now;
        return IncreaseHoldDown();
    }

    public void Reset()
    {
        _flapCount = 0;
        AwaitsStableLinks = false;
        _holdDownDuration = TimeSpan.Zero;
    }

    private TimeSpan IncreaseHoldDown()
    {
        _holdDownDuration = _holdDownDuration == TimeSpan.Zero ? HoldDownMin
            : _holdDownDuration * 2 < HoldDownMax ? _holdDownDuration * 2
            : HoldDownMax;
        return _holdDownDuration;
    }
}

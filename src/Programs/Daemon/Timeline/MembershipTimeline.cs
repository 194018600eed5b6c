using Membership.Failover;
using Membership.Links;
using Membership.Node;
using Membership.Replication;
using Membership.Totem;

namespace Membership.Daemon.Timeline;

/// <summary>Tracks the members, how and when each one departed, and when this node was outside a primary view. Not thread-safe.</summary>
/// <remarks>
/// A node that stops announces it to the ring first, and to the link layer about 30 ms later. The next view is usually installed between
/// the two, so both count (see also <see cref="ReportBacklog"/>). Evidence belongs to one incarnation and never excuses a later crash.
/// </remarks>
/// <param name="self">The id of the local node.</param>
/// <param name="current">The active configuration, used for node names and the failure detection timeout.</param>
internal sealed class MembershipTimeline(NodeId self, CurrentConfiguration current)
{
    /// <summary>How long after an interruption a keeper may still report the stops that the expired lease forced.</summary>
    private static readonly TimeSpan ForcedStopTime = TimeSpan.FromSeconds(5);

    private readonly SortedDictionary<NodeId, Member> _members = [];
    private readonly Dictionary<NodeId, Member> _departed = [];
    private readonly HashSet<NodeId> _departedSinceLastEra = [];
    private readonly Dictionary<NodeId, ulong> _leavingIncarnations = [];
    private Instant? _interruptedAt;
    private Instant _leasePromisedUntil;
    private bool _hasLostQuorum;
    private bool _isInterruptionUndated = true;   // the first era ends a time without a daemon
    private (Instant? From, Instant To, bool HasLostQuorum)? _lastInterruption;

    /// <summary>How a member departed.</summary>
    /// <param name="IsOrderly">The node announced that it was leaving.</param>
    /// <param name="ServedUntil">The estimated time at which its resources stopped serving, or null if there is no estimate.</param>
    /// <param name="AwaitedRestart">The node left its resources running for its next daemon.</param>
    internal readonly record struct Departure(bool IsOrderly, Instant? ServedUntil, bool AwaitedRestart);

    /// <summary>The observed state of one incarnation of a node.</summary>
    private sealed class Member(ulong incarnation)
    {
        public ulong Incarnation => incarnation;

        public bool HasAnnouncedLeave { get; set; }

        public Operation? Announcement { get; set; }

        public Instant? UnreachableSince { get; set; }

        public Instant? RestartLeaseEnd { get; set; }
    }

    private TimeSpan DetectionDelay => current.Value.Timing.LinkDownTimeout;

    public IEnumerable<NodeId> Members => _members.Keys;

    public bool IsMember(NodeId node) => _members.ContainsKey(node);

    /// <summary>Returns true if a view lacks a member that is not known to be leaving.</summary>
    public bool LosesMember(View view) => !view.IsTransitional && ListGone(view).Exists(pair => !IsLeaving(pair.Key, pair.Value));

    /// <summary>Returns a node's departure if it is still absent, or has returned since the previous era. Otherwise returns null.</summary>
    public Departure? FindDeparture(NodeId node) =>
        _departed.TryGetValue(node, out var member) && (!IsMember(node) || _departedSinceLastEra.Contains(node))
            ? new Departure(
                member.HasAnnouncedLeave, member.HasAnnouncedLeave ? member.RestartLeaseEnd : member.UnreachableSince,
                member.RestartLeaseEnd is not null)
            : null;

    /// <summary>Returns true if the node's last departure was announced, whether or not it has returned.</summary>
    public bool HasLeftOrderly(NodeId node) => _departed.GetValueOrDefault(node) is { HasAnnouncedLeave: true };

    /// <summary>Returns true while a keeper may still report what happened during the last interruption.</summary>
    public bool HasEraJustBegun(Instant now) => now - _lastInterruption?.To < ForcedStopTime;

    /// <summary>Returns true if this node had no quorum during an interruption that has just ended.</summary>
    public bool HasRegainedQuorum(Instant now) => HasEraJustBegun(now) && _lastInterruption is { HasLostQuorum: true };

    /// <summary>Returns when the leases expired during an interruption that has just ended, or null if they outlasted it.</summary>
    public Instant? FindLeaseExpiry(Instant now)
    {
        if (_lastInterruption is not { } last || !HasEraJustBegun(now)) return null;
        var expiry = last.From + ReplicationOptions.LeaseDurationFor(DetectionDelay);
        if (_leasePromisedUntil > expiry) expiry = _leasePromisedUntil;
        return expiry < last.To ? expiry : null;
    }

    /// <summary>Returns true if an interruption has just ended in which this node could not observe the cluster at that time.</summary>
    /// <param name="time">Null stands for the end of the interruption.</param>
    public bool WasBlindAt(Instant? time, Instant now) => _lastInterruption is { } last && HasEraJustBegun(now)
        && (last.From is null || FindLeaseExpiry(now) < (time ?? last.To));

    /// <summary>Notes that an incarnation is leaving. The notice may come before the view in which it joined has been processed.</summary>
    public void OnLeaveNotice(NodeLogEvent.Peer notice) => _leavingIncarnations[notice.Node] = notice.Incarnation.ShortId;

    public void OnPeerChanged(NodeLogEvent.Peer peer, Instant at)
    {
        if (!_members.TryGetValue(peer.Node, out var member) || member.Incarnation != peer.Incarnation.ShortId) return;
        member.HasAnnouncedLeave |= peer.Reason == PeerChangeReason.Left;
        var isTimeout = peer.Reason is PeerChangeReason.Silent or PeerChangeReason.NotHeardByPeer;
        member.UnreachableSince =
            peer.State == PeerState.Reachable ? null : member.UnreachableSince ?? (isTimeout ? at + -DetectionDelay : at);
    }

    /// <summary>Notes that the token, which renews the leases, has stopped circulating. A node that is alone has no token.</summary>
    public void OnInterrupted(TotemLogEvent.Gathering gathering, Instant at)
    {
        if (_interruptedAt is not null) return;
        _interruptedAt = _members.Count > 1 ? at + -gathering.SinceToken : at;
        _isInterruptionUndated |= _members.Count == 1 && gathering.Reason == GatherReason.OwnStall;
    }

    /// <summary>Notes that promises have extended this node's lease while the token was late.</summary>
    public void OnLeaseExtended(Instant until) => _leasePromisedUntil = until;

    public void OnQuorumLost(Instant at) => (_interruptedAt, _hasLostQuorum) = (_interruptedAt ?? at, true);

    /// <summary>Ends the interruption. Call it before the resources of the era's first state are examined.</summary>
    public void OnEraBegan(Instant at)
    {
        _lastInterruption = (_isInterruptionUndated ? null : _interruptedAt ?? at, at, _hasLostQuorum);
        (_interruptedAt, _hasLostQuorum, _isInterruptionUndated) = (null, false, false);
    }

    /// <summary>Forgets the departures of nodes that have returned. Call it after the resources of the era's first state.</summary>
    public void ForgetReturnedNodes() => _departedSinceLastEra.Clear();

    /// <summary>Notes a member's ordered announcement that it stops or restarts.</summary>
    public void OnApplied(NodeId sender, Operation operation, Instant at)
    {
        if (operation is not (Operation.Departure or Operation.RestartAnnounced)) return;

        // An operation that was delivered in the transitional view is published after the view that follows it.
        var member = _departedSinceLastEra.Contains(sender) ? _departed[sender] : _members.GetValueOrDefault(sender);
        if (member is null) return;
        (member.HasAnnouncedLeave, member.Announcement) = (true, operation);
        member.RestartLeaseEnd = operation is Operation.RestartAnnounced { Milliseconds: > 0 } restart
            ? at + TimeSpan.FromMilliseconds(restart.Milliseconds)
            : null;
    }

    /// <summary>Installs a view, and returns the events for the members that left, were lost or joined.</summary>
    public IReadOnlyList<ClusterEvent> OnView(View view, Instant at)
    {
        if (view.IsTransitional)
        {
            foreach (var leaver in view.LeftCleanly)
            {
                if (_members.TryGetValue(leaver.Node, out var member)) member.HasAnnouncedLeave = true;
            }

            return [];
        }

        var isFirst = _members.Count == 0;
        var gone = ListGone(view);
        foreach (var (node, member) in gone)
        {
            member.HasAnnouncedLeave = IsLeaving(node, member);
            member.UnreachableSince ??= at + -DetectionDelay;
            _members.Remove(node);
            _departed[node] = member;
            _departedSinceLastEra.Add(node);
        }

        List<string> joined = [];
        foreach (var member in view.Members)
        {
            if (_members.TryAdd(member.Node, new Member(member.Incarnation)) && member.Node != self) joined.Add(NameOf(member.Node));
        }

        List<string> names = [.. view.Members.Select(member => NameOf(member.Node))];
        List<ClusterEvent> events =
            [.. gone.GroupBy(static pair => pair.Value.HasAnnouncedLeave).Select(group => CreateDeparture(view, [.. group], names, at))];
        if (joined.Count > 0) events.Add(new ClusterEvent.NodesJoined(at, joined, names, isFirst) { Id = $"{view.Id} come" });
        return events;
    }

    private List<KeyValuePair<NodeId, Member>> ListGone(View view) =>
        [.. _members.Where(pair => !view.Members.Contains(new ViewMember(pair.Key, pair.Value.Incarnation)))];

    private bool IsLeaving(NodeId node, Member member) =>
        member.HasAnnouncedLeave || (_leavingIncarnations.TryGetValue(node, out var leaving) && leaving == member.Incarnation);

    private ClusterEvent CreateDeparture(View view, List<KeyValuePair<NodeId, Member>> gone, List<string> members, Instant at)
    {
        List<string> names = [.. gone.Select(pair => NameOf(pair.Key))];
        return gone[0].Value.HasAnnouncedLeave
            ? new ClusterEvent.NodesLeft(at, names, members, gone is [var only] ? only.Value.Announcement : null) { Id = $"{view.Id} left" }
            : new ClusterEvent.NodesLost(at, names, members) { Id = $"{view.Id} lost" };
    }

    private string NameOf(NodeId node) => current.GetDisplayName(node);
}

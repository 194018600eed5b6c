using Membership.Links;
using Membership.Totem;

namespace Membership.Daemon.Views;

/// <summary>Tracks the state that the status output shows for each node, and when that state began. Use only on the ring thread.</summary>
internal sealed class MembershipStatusTracker(NodeId self)
{
    /// <summary>
    /// How long a duplicate node id is reported after it was last detected. Two hosts with the same id are detected when they alternate.
    /// </summary>
    private static readonly TimeSpan DuplicateIdReportPeriod = TimeSpan.FromMinutes(10);

    private readonly Dictionary<NodeId, PeerState> _peers = [];
    private readonly Dictionary<NodeId, (NodeMembershipState Standing, Instant Since)> _states =
        new() { [self] = (NodeMembershipState.HeldOut, default) };
    private readonly Dictionary<NodeId, string> _absenceReasons = [];
    private readonly Dictionary<NodeId, Instant> _duplicateIdSeenAt = [];
    private readonly Dictionary<NodeId, ulong> _lastIncarnations = [];
    private HashSet<NodeId> _members = [];

    /// <summary>Updates the node states after a regular view has been installed.</summary>
    public void OnViewInstalled(View view, Instant now)
    {
        _members = [.. view.Members.Select(m => m.Node)];
        foreach (var member in view.Members) _lastIncarnations[member.Node] = member.Incarnation;
        foreach (var node in _states.Keys.Union(_members).ToList()) Refresh(node, now);
    }

    /// <summary>Updates a peer's state after the link layer has reported a change.</summary>
    public void OnPeerChanged(NodeId node, PeerState state, PeerChangeReason reason, Instant now)
    {
        if (reason == PeerChangeReason.Returned) _duplicateIdSeenAt[node] = now;
        _absenceReasons[node] = reason switch
        {
            PeerChangeReason.Left => "left",
            PeerChangeReason.ProcessGone => "ended",
            _ => "",
        };
        _peers[node] = state;
        Refresh(node, now);
    }

    /// <summary>Records that a node was rejected because it is incompatible with this node.</summary>
    public void OnIncompatible(NodeId node) => _absenceReasons[node] = "configuration";

    /// <summary>
    /// Returns the API code that explains why a node is unreachable or only intermittently reachable, or an empty string if the reason is
    /// unknown.
    /// </summary>
    public string GetAbsenceReason(NodeId node, Instant now) =>
        _duplicateIdSeenAt.TryGetValue(node, out var seenAt) && now - seenAt < DuplicateIdReportPeriod ? "twins"
            : this[node].Standing == NodeMembershipState.Unreachable ? _absenceReasons.GetValueOrDefault(node, "") : "";

    /// <summary>Returns true if this is the incarnation with which a node was last in a view of this daemon.</summary>
    public bool WasLastMember(NodeId node, IncarnationId incarnation) =>
        _lastIncarnations.TryGetValue(node, out var last) && last == incarnation.ShortId;

    public bool HasBeenMember(NodeId node) => _lastIncarnations.ContainsKey(node);

    /// <summary>The state of a node and the time at which it entered that state.</summary>
    public (NodeMembershipState Standing, Instant Since) this[NodeId node] => _states.GetValueOrDefault(node);

    private void Refresh(NodeId node, Instant now)
    {
        var standing = ComputeState(node);
        if (standing != this[node].Standing) _states[node] = (standing, now);
    }

    private NodeMembershipState ComputeState(NodeId node)
    {
        if (_members.Contains(node)) return NodeMembershipState.Member;
        var reachable = node == self || _peers.GetValueOrDefault(node) is PeerState.Reachable or PeerState.OneWay;
        return reachable ? NodeMembershipState.HeldOut : NodeMembershipState.Unreachable;
    }
}

/// <summary>The membership state of a node from this daemon's point of view.</summary>
internal enum NodeMembershipState
{
    /// <summary>Nothing is received from the node.</summary>
    Unreachable,

    /// <summary>
    /// The node is reachable but not in the view, because it is joining, is being excluded or cannot be heard by all members.
    /// </summary>
    HeldOut,

    /// <summary>The node is a member of the current regular view.</summary>
    Member,
}

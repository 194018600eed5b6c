using Membership.Links;
using Membership.Totem;

namespace Membership.Daemon.Views;

/// <summary>Tracks the state that the status output shows for each node, and when that state began. Use only on the ring thread.</summary>
internal sealed class NodeStates(NodeId self)
{
    /// <summary>How long a duplicate node id is reported after it was last detected. Two hosts with the same id are detected when they alternate.</summary>
    private static readonly TimeSpan TwinsTold = TimeSpan.FromMinutes(10);

    private readonly Dictionary<NodeId, PeerState> _peers = [];
    private readonly Dictionary<NodeId, (NodeStanding Standing, Instant Since)> _states = new() { [self] = (NodeStanding.HeldOut, default) };
    private readonly Dictionary<NodeId, string> _absences = [];
    private readonly Dictionary<NodeId, Instant> _twins = [];
    private HashSet<NodeId> _members = [];

    /// <summary>Updates the node states after a regular view has been installed.</summary>
    public void ViewInstalled(View view, Instant now)
    {
        _members = [.. view.Members.Select(m => m.Node)];
        foreach (var node in _states.Keys.Union(_members).ToList()) Refresh(node, now);
    }

    /// <summary>Updates a peer's state after the link layer has reported a change.</summary>
    public void PeerChanged(NodeId node, PeerState state, PeerReason reason, Instant now)
    {
        if (reason == PeerReason.Returned) _twins[node] = now;
        _absences[node] = reason switch
        {
            PeerReason.Left => "left",
            PeerReason.ProcessGone => "ended",
            _ => "",
        };
        _peers[node] = state;
        Refresh(node, now);
    }

    /// <summary>Records that a node was rejected because it is incompatible with this node.</summary>
    public void Refused(NodeId node) => _absences[node] = "configuration";

    /// <summary>Returns the API code that explains why a node is unreachable or only intermittently reachable, or an empty string if the reason is unknown.</summary>
    public string AbsenceOf(NodeId node, Instant now) => _twins.TryGetValue(node, out var turn) && now - turn < TwinsTold ? "twins"
        : this[node].Standing == NodeStanding.Unreachable ? _absences.GetValueOrDefault(node, "") : "";

    /// <summary>The state of a node and the time at which it entered that state.</summary>
    public (NodeStanding Standing, Instant Since) this[NodeId node] => _states.GetValueOrDefault(node);

    private void Refresh(NodeId node, Instant now)
    {
        var standing = Standing(node);
        if (standing != this[node].Standing) _states[node] = (standing, now);
    }

    private NodeStanding Standing(NodeId node)
    {
        if (_members.Contains(node)) return NodeStanding.Member;
        var reachable = node == self || _peers.GetValueOrDefault(node) is PeerState.Reachable or PeerState.OneWay;
        return reachable ? NodeStanding.HeldOut : NodeStanding.Unreachable;
    }
}

/// <summary>The membership state of a node from this daemon's point of view.</summary>
internal enum NodeStanding
{
    /// <summary>Nothing is received from the node.</summary>
    Unreachable,

    /// <summary>The node is reachable but not in the view, because it is joining, is being excluded or cannot be heard by all members.</summary>
    HeldOut,

    /// <summary>The node is a member of the current regular view.</summary>
    Member,
}

using Membership.Links;

namespace Membership.Totem;

// Changes the node list, votes and timeouts at run time (deviation D20).
public sealed partial class TotemNode
{
    /// <summary>
    /// False while some members may have installed a new ring and others not. Entering Gather during that period would separate them into
    /// different views.
    /// </summary>
    public bool IsRingInstallSettled => State switch
    {
        TotemState.Operational => IsSingletonRing || _isInstalledByAll,
        TotemState.Recovery => _quietVisits < QuietVisitsToComplete,
        _ => true,
    };

    /// <summary>
    /// Returns true if the table can be adopted now: it contains all required members, and no member is between two rings. If a node
    /// rejoined while it was being removed, the change waits until that node leaves or the host supplies a table that includes it.
    /// </summary>
    public bool CanAdoptNodeTable(NodeTable nodes) =>
        IsRingInstallSettled && nodes.TranslateSetFrom(RequiredNodeSet, _nodes).Count == RequiredNodeSet.Count;

    /// <summary>
    /// True once the token has returned after this node installed its ring, which shows that all members have installed it.
    /// </summary>
    private bool _isInstalledByAll;

    /// <summary>
    /// Applies new nodes, votes and timeouts. Size limits do not change. The nodes must include this node and all members of the current
    /// ring and of any forming ring.
    /// </summary>
    /// <remarks>
    /// Call this only if <see cref="CanAdoptNodeTable"/> returns true. A new node list starts a Gather that ends in a view with the same
    /// members; new votes or timeouts do not. After this call, every node set refers to the new table.
    /// </remarks>
    /// <exception cref="InvariantBrokenException">A member is missing (TOTEM-11).</exception>
    public void Reconfigure(Instant now, TotemOptions options, ITotemEffects effects)
    {
        Invariant.Holds(CanAdoptNodeTable(options.Nodes), "TOTEM-11", $"{options.Nodes.Count} nodes, {_members.Count} members");
        var hasNewNodes = !options.Nodes.HasSameNodes(_nodes);
        if (hasNewNodes) RemapNodes(options.Nodes);
        _options = _options with
        {
            Nodes = _nodes,
            Votes = options.Votes,
            TokenTimeout = options.TokenTimeout,
            ConsensusTimeout = options.ConsensusTimeout,
            LinkDownTimeout = options.LinkDownTimeout,
            JoinRetransmitInterval = options.JoinRetransmitInterval,
        };
        _cliqueFinder = new MembershipCliqueFinder(_nodes.Count, options.Votes);
        if (!IsRunning || HasSentLeave) return;
        if (hasNewNodes) EnterGather(now, GatherReason.Reconfigured, null, effects);
        else ApplyTimeouts(now, effects);
        CheckInvariants();
    }

    /// <summary>The nodes that the table passed to <see cref="Reconfigure"/> must currently include.</summary>
    public IReadOnlyList<NodeId> RequiredNodes => _nodes.ToNodeIds(RequiredNodeSet);

    private NodeSet RequiredNodeSet =>
        (State is TotemState.Commit or TotemState.Recovery ? _members | _commitToken.Members : _members).With(_self);

    /// <summary>
    /// Remaps all state that is indexed by node position to the new table. Join and commit token state is discarded, because a new Gather
    /// follows.
    /// </summary>
    private void RemapNodes(NodeTable nodes)
    {
        NodeSet Remap(NodeSet set) => nodes.TranslateSetFrom(set, _nodes);

        foreach (var removed in _nodes.All - _nodes.TranslateSetFrom(nodes.All, nodes)) _reassembly[removed].Reset();
        _peers = RemapArray(_peers, nodes, nodes.Count);
        _reassembly = RemapArray(_reassembly, nodes, nodes.Count);
        for (var i = 0; i < nodes.Count; i++)
        {
            _reassembly[i] ??= NewReassembly();
            var peer = _peers[i] ??= new RingPeerState();
            if (peer.ReachableNodes is { } hears) peer.ReachableNodes = Remap(hears);
            if (peer.JoinRow is { } row) peer.JoinRow = Remap(row);
            peer.RingMembers = Remap(peer.RingMembers);
            peer.NodesMissingFromTable = Remap(peer.NodesMissingFromTable);
        }

        _memberIncarnations = RemapArray(_memberIncarnations, nodes, NodeTable.NodesMax);
        _memberEpochs = RemapArray(_memberEpochs, nodes, NodeTable.NodesMax);
        (_members, _transitionalMembers, _deliveryObligations) =
            (Remap(_members), Remap(_transitionalMembers), Remap(_deliveryObligations));
        (_excludedNodes, _peersMissingNodes) = (Remap(_excludedNodes), Remap(_peersMissingNodes));
        (_localConnectivityRow, _proposedMembers) = (Remap(_localConnectivityRow), Remap(_proposedMembers));
        RaiseRowVersion(); // the row must get a new version, because its contents depend on the table
        _joins = new JoinState[nodes.Count];
        (_localJoin, _receivedJoin) = (new JoinMessage(nodes), new JoinMessage(nodes));
        (_commitToken, _receivedCommit) = (new CommitToken(nodes), new CommitToken(nodes));
        _self = nodes.GetPosition(_options.Self);
        _nodes = nodes;
    }

    private T[] RemapArray<T>(T[] items, NodeTable nodes, int length)
    {
        var moved = new T[length];
        for (var i = 0; i < _nodes.Count; i++)
        {
            if (nodes.TryGetPosition(_nodes[i], out var position)) moved[position] = items[i];
        }

        return moved;
    }

    /// <summary>
    /// Reschedules the timers for new timeouts, which the other members use too. A token held here must leave before their timeout, and a
    /// token held elsewhere must not be declared lost early.
    /// </summary>
    private void ApplyTimeouts(Instant now, ITotemEffects effects)
    {
        if (State == TotemState.Gather)
        {
            ProposeMembership(now, false, effects);
            return;
        }

        var isHeld = _timers.IsArmed(TotemTimer.Hold);
        if (isHeld && _timers.GetDeadline(TotemTimer.Hold) > now + IdleTokenHoldTime) _timers.Arm(TotemTimer.Hold, now + IdleTokenHoldTime);
        var passedAt = isHeld ? _timers.GetDeadline(TotemTimer.Hold) : now;
        if (_timers.IsArmed(TotemTimer.TokenLoss))
            _timers.Arm(TotemTimer.TokenLoss, passedAt + _options.TokenTimeout + GetStallAllowance(now));
        ReconsiderMerge(now);
    }
}

using Membership.Links;

namespace Membership.Totem;

// Changes the node list, votes and timeouts at run time (deviation D20).
public sealed partial class TotemNode
{
    /// <summary>False while some members may have installed a new ring and others not. Entering Gather during that period would separate them into different views.</summary>
    public bool IsSettled => State switch
    {
        TotemState.Operational => IsSingleton || _isInstalledByAll,
        TotemState.Recovery => _quietVisits < QuietVisitsToComplete,
        _ => true,
    };

    /// <summary>Returns true if the table can be adopted now: it contains all required members, and no member is between two rings. If a node rejoined while it was being removed, the change waits until that node leaves or the host supplies a table that includes it.</summary>
    public bool CanAdopt(NodeTable nodes) => IsSettled && nodes.Translate(RequiredSet, _nodes).Count == RequiredSet.Count;

    /// <summary>True once the token has returned after this node installed its ring, which shows that all members have installed it.</summary>
    private bool _isInstalledByAll;

    /// <summary>Applies new nodes, votes and timeouts. Size limits do not change. The nodes must include this node and all members of the current ring and of any forming ring.</summary>
    /// <remarks>Call this only if <see cref="CanAdopt"/> returns true. A new node list starts a Gather that ends in a view with the same members; new votes or timeouts do not. After this call, every node set refers to the new table.</remarks>
    /// <exception cref="InvariantBrokenException">A member is missing (TOTEM-11).</exception>
    public void Reconfigure(Instant now, TotemOptions options, ITotemEffects effects)
    {
        Invariant.Holds(CanAdopt(options.Nodes), "TOTEM-11", $"{options.Nodes.Count} nodes, {_members.Count} members");
        var hasNewNodes = !options.Nodes.HasSameNodes(_nodes);
        if (hasNewNodes) RemapNodes(options.Nodes);
        _options = _options with
        {
            Nodes = _nodes,
            Votes = options.Votes,
            Token = options.Token,
            Consensus = options.Consensus,
            LinkDown = options.LinkDown,
            Join = options.Join,
        };
        _cliques = new Cliques(_nodes.Count, options.Votes);
        if (!IsRunning || HasSentLeave) return;
        if (hasNewNodes) EnterGather(now, GatherReason.Reconfigured, null, effects);
        else ApplyTimeouts(now, effects);
        CheckInvariants();
    }

    /// <summary>The nodes that the table passed to <see cref="Reconfigure"/> must currently include.</summary>
    public IReadOnlyList<NodeId> RequiredNodes => _nodes.Nodes(RequiredSet);

    private NodeSet RequiredSet => (State is TotemState.Commit or TotemState.Recovery ? _members | _commit.Members : _members).With(_self);

    /// <summary>Remaps all state that is indexed by node position to the new table. Join and commit token state is discarded, because a new Gather follows.</summary>
    private void RemapNodes(NodeTable nodes)
    {
        NodeSet Remap(NodeSet set) => nodes.Translate(set, _nodes);

        foreach (var removed in _nodes.All - _nodes.Translate(nodes.All, nodes)) _reassembly[removed].Reset();
        _peers = RemapArray(_peers, nodes, nodes.Count);
        _reassembly = RemapArray(_reassembly, nodes, nodes.Count);
        for (var i = 0; i < nodes.Count; i++)
        {
            _reassembly[i] ??= NewReassembly();
            var peer = _peers[i] ??= new KnownPeer();
            if (peer.Hears is { } hears) peer.Hears = Remap(hears);
            peer.RingMembers = Remap(peer.RingMembers);
            peer.MissingNodes = Remap(peer.MissingNodes);
        }

        _memberIncarnations = RemapArray(_memberIncarnations, nodes, NodeTable.Max);
        _memberEpochs = RemapArray(_memberEpochs, nodes, NodeTable.Max);
        (_members, _transitionalMembers, _obligations) = (Remap(_members), Remap(_transitionalMembers), Remap(_obligations));
        (_heldOut, _peersMissingNodes) = (Remap(_heldOut), Remap(_peersMissingNodes));
        (_row, _proposal) = (Remap(_row), Remap(_proposal));
        _rowVersion++; // the row must get a new version, because its contents depend on the table
        _joins = new JoinState[nodes.Count];
        (_localJoin, _receivedJoin) = (new JoinMessage(nodes), new JoinMessage(nodes));
        (_commit, _receivedCommit) = (new CommitToken(nodes), new CommitToken(nodes));
        _self = nodes.Position(_options.Self);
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

    /// <summary>Reschedules the timers for new timeouts, which the other members use too. A token held here must leave before their timeout, and a token held elsewhere must not be declared lost early.</summary>
    private void ApplyTimeouts(Instant now, ITotemEffects effects)
    {
        if (State == TotemState.Gather)
        {
            Propose(now, false, effects);
            return;
        }

        var isHeld = _timers.IsArmed(TotemTimer.Hold);
        if (isHeld && _timers.Due(TotemTimer.Hold) > now + HoldTime) _timers.Arm(TotemTimer.Hold, now + HoldTime);
        if (_timers.IsArmed(TotemTimer.TokenLoss)) _timers.Arm(TotemTimer.TokenLoss, (isHeld ? _timers.Due(TotemTimer.Hold) : now) + _options.Token);
        ReconsiderMerge(now);
    }
}

using Membership.Links;
using Membership.Totem;

namespace Membership.Cpg;

// Group state across view changes.
//
// A node is "known" if this node holds its memberships. Invariant: at every position in the total order, nodes that know each other know
// the same set of nodes and hold the same memberships for them. Each way of changing the state preserves this:
//  - A message changes memberships only if its sender is known, and nodes that know each other deliver the same messages in the same order.
//  - At a regular view, a node stays known only if it was known and continues from the previous view. The members on all other nodes leave
//    with reason NodeDown. Nodes that know each other were in the same view, so those that continue deliver the same transitional view and
//    keep the same set. A node that came from another ring becomes unknown, because it may have ordered messages that this one never saw.
//  - Unknown nodes become known all at once, when the join lists of all view members have been delivered. Every member that reaches this
//    position knows all members. Their group members join with reason NodeUp. A membership that its own node's list lacks is then removed,
//    which never happens if all nodes follow the protocol, and the buffered messages take effect in order.
// If every member of a view is already known, no exchange is needed. By the invariant, all members reach that conclusion together.
//
// A view can end before all join lists are delivered. The exchange is then aborted at the transitional view, which all continuing nodes
// deliver at the same position (I16, I23). Buffered messages are processed immediately, in the old view and against the old state. Messages
// from known nodes take effect. Messages from unknown nodes are dropped, because their senders never became group members here (I36). The
// unknown nodes do the same, so at the group level an aborted merge never happened.
//
// No message stays buffered across a view change. Each message is therefore delivered in the view that ordered it (I38). Because a node
// always knows itself, a sender also learns the outcome of each of its messages before the next view (I39). A join list of the aborted view
// that is delivered later carries the old ring id and is dropped. The next regular view restarts the exchange with fresh lists.
public sealed partial class CpgNode
{
    /// <summary>Handles a regular or transitional view at its position in the total order.</summary>
    /// <remarks>
    /// Group members on nodes that did not continue from the previous view leave here (I37). A join list exchange starts if the memberships
    /// of any node in the view are unknown.
    /// </remarks>
    public void OnView(View view, ICpgEffects effects)
    {
        ArgumentNullException.ThrowIfNull(view);
        if (_joinLists.IsActive) AbortJoinListExchange(effects);
        if (view.IsTransitional) return;
        _view = view.Id;
        var kept = new HashSet<ViewMember>(view.Members);
        kept.ExceptWith(view.Joined);
        _self = FindSelf(view);
        kept.Add(_self);
        _directory.RemoveAllExcept(kept);
        _table.StageRemovalOfAllExcept(kept);
        EmitStagedChanges(GroupChangeReason.NodeDown, effects);
        if (!_table.TryGetNode(_self.Node, _self.Incarnation, out _)) _table.AddNode(_self);
        Invariant.Holds(_table.NodeCount <= view.Members.Count, "CPG-2", $"{_table.NodeCount} nodes in a view of {view.Members.Count}");
        if (_table.NodeCount == view.Members.Count)
        {
            effects.Synchronized(view);
            return;
        }

        _synchronizingView = view;
        _joinLists.Begin(view);
        _isJoinListPending = true;
        SubmitPendingJoinList(effects);
    }

    /// <summary>
    /// Submits this node's join list once all parts of its previous list have been delivered, so at most one list is queued however often
    /// the view changes.
    /// </summary>
    /// <remarks>The delay does not affect the content, because this node's memberships cannot change during an exchange.</remarks>
    private void SubmitPendingJoinList(ICpgEffects effects)
    {
        if (!_isJoinListPending || _ownJoinListPartsInFlight > 0 || !_joinLists.IsActive) return;
        Invariant.Holds(_table.TryGetNode(_self.Node, _self.Incarnation, out var own), "CPG-1", $"node {_self.Node}");
        _isJoinListPending = false;
        _directory.SubmitAll(effects);
        // Not null: checked above.
        _ownJoinListPartsInFlight = new JoinListWriter(_view.Ring, ControlMessageBytesMax, effects).Write(_table.GetSortedGroups(), own!);
    }

    /// <summary>
    /// Handles the delivery of one part of this node's own join list, possibly in a later view than the one it was written for.
    /// </summary>
    private void OnOwnJoinListPart(ICpgEffects effects)
    {
        if (_ownJoinListPartsInFlight > 0) _ownJoinListPartsInFlight--;
        SubmitPendingJoinList(effects);
    }

    private void OnJoinList(in Delivery delivery, ReadOnlySpan<byte> payload, ICpgEffects effects)
    {
        if (_joinLists.AddPart(delivery, payload) is { } error) Counters.RecordDrop(error);
        if (_joinLists.IsComplete) CompleteJoinListExchange(effects);
    }

    /// <summary>
    /// Completes the exchange: replaces each node's memberships with its join list, then processes the buffered messages.
    /// </summary>
    /// <remarks>
    /// Nodes from different views hold different state. The result is the same on all of them only because it depends on the lists alone.
    /// </remarks>
    private void CompleteJoinListExchange(ICpgEffects effects)
    {
        Counters.JoinListExchangeCount++;
        _table.BeginJoinListCheck();
        foreach (var (name, list) in _joinLists.ListsByMember)
        {
            if (_table.TryGetNode(name.Node, name.Incarnation, out var known)) RemoveUnconfirmedMemberships(known, list);
        }

        EmitStagedChanges(GroupChangeReason.ProcessDown, effects);
        foreach (var (name, list) in _joinLists.ListsByMember)
        {
            if (!_table.TryGetNode(name.Node, name.Incarnation, out var node)) node = _table.AddNode(name);
            foreach (var part in list.Parts) ApplyJoinListPart(node, part);
        }

        EmitStagedChanges(GroupChangeReason.NodeUp, effects);
        _joinLists.End();
        effects.Synchronized(_synchronizingView!);   // Not null: set when the exchange began.
        ProcessBufferedMessages(effects);
    }

    /// <summary>Removes the memberships that are missing from, or differ in, the node's own join list.</summary>
    private void RemoveUnconfirmedMemberships(NodeGroupMemberships node, JoinList list)
    {
        foreach (var part in list.Parts)
        {
            var reader = new JoinListReader(part);
            while (reader.TryReadNext(out var entry))
            {
                if (node.MembershipsBySlot.TryGetValue(entry.Slot, out var membership)
                    && !_table.TryConfirmMembership(membership, entry, reader.CurrentGroupName))
                    RemoveUnconfirmedMembership(node, membership);
            }
        }

        foreach (var unconfirmed in _table.GetUnconfirmedMemberships(node)) RemoveUnconfirmedMembership(node, unconfirmed);
    }

    private void RemoveUnconfirmedMembership(NodeGroupMemberships node, ReplicatedMembership unconfirmed)
    {
        Counters.UnconfirmedMembershipCount++;
        _table.StageLeave(node, unconfirmed);
        if (node.ViewMember.Node == _options.Self) _localMemberships.Remove(unconfirmed.Slot);
    }

    /// <summary>
    /// Adds the new memberships from one part of a join list. If a slot occurs more than once, the first entry wins, as in
    /// <see cref="RemoveUnconfirmedMemberships"/>.
    /// </summary>
    private void ApplyJoinListPart(NodeGroupMemberships node, byte[] part)
    {
        var reader = new JoinListReader(part);
        while (reader.TryReadNext(out var entry))
        {
            if (node.MembershipsBySlot.ContainsKey(entry.Slot)) continue;
            if (_table.StageJoin(node, entry.Slot, entry.Session, entry.Pid, reader.CurrentGroupName) is { } error)
                Counters.RecordDrop(error);
        }
    }

    private void AbortJoinListExchange(ICpgEffects effects)
    {
        Counters.AbortedJoinListExchangeCount++;
        _joinLists.End();
        ProcessBufferedMessages(effects);
    }

    private void ProcessBufferedMessages(ICpgEffects effects)
    {
        for (var index = 0; index < _bufferedMessages.Count; index++)
        {
            var payload = _bufferedMessages.Read(index, out var delivery);
            ApplyMessage(delivery, payload, effects);
        }

        _bufferedMessages.Clear();
    }

    private ViewMember FindSelf(View view)
    {
        foreach (var member in view.Members)
        {
            if (member.Node == _options.Self) return member;
        }

        throw new InvariantBrokenException("CPG-1", $"node {_self.Node}");
    }
}

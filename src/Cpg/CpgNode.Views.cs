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
//    keep the same set.
//  - Unknown nodes become known all at once, when the join lists of all view members have been delivered. Every member that reaches this
//    position knows all members.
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
    /// <remarks>Group members on nodes that did not continue from the previous view leave here (I37). A join list exchange starts if the memberships of any node in the view are unknown.</remarks>
    public void OnView(View view, ICpgEffects effects)
    {
        ArgumentNullException.ThrowIfNull(view);
        if (_lists.IsActive) AbortSynchronisation(effects);
        if (view.Transitional) return;
        _view = view.Id;
        var kept = new HashSet<ViewMember>(view.Members);
        kept.ExceptWith(view.Joined);
        _self = FindSelf(view);
        kept.Add(_self);
        _table.StageRemovalOfAllExcept(kept);
        Emit(GroupReason.NodeDown, effects);
        if (!_table.TryGetNode(_self.Node, _self.Incarnation, out _)) _table.AddNode(_self);
        Invariant.Holds(_table.NodeCount <= view.Members.Count, "CPG-2", $"{_table.NodeCount} nodes in a view of {view.Members.Count}");
        if (_table.NodeCount == view.Members.Count) return;
        _lists.Begin(view);
        _isJoinListPending = true;
        SubmitPendingJoinList(effects);
    }

    /// <summary>Submits this node's join list once all parts of its previous list have been delivered, so at most one list is queued however often the view changes.</summary>
    /// <remarks>The delay does not affect the content, because this node's memberships cannot change during an exchange.</remarks>
    private void SubmitPendingJoinList(ICpgEffects effects)
    {
        if (!_isJoinListPending || _ownPartsInFlight > 0 || !_lists.IsActive) return;
        Invariant.Holds(_table.TryGetNode(_self.Node, _self.Incarnation, out var own), "CPG-1", $"node {_self.Node}");
        _isJoinListPending = false;
        _ownPartsInFlight = new JoinListWriter(_view.Ring, ControlMessageBytesMax, effects).Write(_table.Groups(), own!);   // not null: checked above
    }

    /// <summary>Handles the delivery of one part of this node's own join list, possibly in a later view than the one it was written for.</summary>
    private void OnOwnJoinListPart(ICpgEffects effects)
    {
        if (_ownPartsInFlight > 0) _ownPartsInFlight--;
        SubmitPendingJoinList(effects);
    }

    private void OnJoinList(in Delivery delivery, ReadOnlySpan<byte> payload, ICpgEffects effects)
    {
        if (_lists.AddPart(delivery, payload) is { } error) Counters.Drop(error);
        if (_lists.IsComplete) CompleteSynchronisation(effects);
    }

    /// <summary>Completes the exchange: replaces each node's memberships with its join list, then processes the buffered messages.</summary>
    /// <remarks>Nodes from different views hold different state. The result is the same on all of them only because it depends on the lists alone.</remarks>
    private void CompleteSynchronisation(ICpgEffects effects)
    {
        Counters.Synchronisations++;
        _table.BeginConfirmation();
        foreach (var (name, list) in _lists.All)
        {
            if (_table.TryGetNode(name.Node, name.Incarnation, out var known)) RemoveUnconfirmed(known, list);
        }

        Emit(GroupReason.ProcessDown, effects);
        foreach (var (name, list) in _lists.All)
        {
            if (!_table.TryGetNode(name.Node, name.Incarnation, out var node)) node = _table.AddNode(name);
            foreach (var part in list.Parts) ApplyJoinListPart(node, part);
        }

        Emit(GroupReason.NodeUp, effects);
        _lists.End();
        ProcessBuffered(effects);
    }

    /// <summary>Removes the memberships that are missing from, or differ in, the node's own join list.</summary>
    private void RemoveUnconfirmed(NodeMembers node, JoinList list)
    {
        foreach (var part in list.Parts)
        {
            var reader = new JoinListReader(part);
            while (reader.TryNext(out var entry))
            {
                if (node.Slots.TryGetValue(entry.Slot, out var membership) && !_table.Confirm(membership, entry, reader.Name)) RemoveUnconfirmedMembership(node, membership);
            }
        }

        foreach (var unconfirmed in _table.Unconfirmed(node)) RemoveUnconfirmedMembership(node, unconfirmed);
    }

    private void RemoveUnconfirmedMembership(NodeMembers node, Membership unconfirmed)
    {
        Counters.UnconfirmedMemberships++;
        _table.StageLeave(node, unconfirmed);
        if (node.Name.Node == _options.Self) _local.Remove(unconfirmed.Slot);
    }

    /// <summary>Adds the new memberships from one part of a join list. If a slot occurs more than once, the first entry wins, as in <see cref="RemoveUnconfirmed"/>.</summary>
    private void ApplyJoinListPart(NodeMembers node, byte[] part)
    {
        var reader = new JoinListReader(part);
        while (reader.TryNext(out var entry))
        {
            if (node.Slots.ContainsKey(entry.Slot)) continue;
            if (_table.StageJoin(node, entry.Slot, entry.Session, entry.Pid, reader.Name) is { } error) Counters.Drop(error);
        }
    }

    private void AbortSynchronisation(ICpgEffects effects)
    {
        Counters.SynchronisationsAborted++;
        _lists.End();
        ProcessBuffered(effects);
    }

    private void ProcessBuffered(ICpgEffects effects)
    {
        for (var index = 0; index < _buffered.Count; index++)
        {
            var payload = _buffered.Read(index, out var delivery);
            Process(delivery, payload, effects);
        }

        _buffered.Clear();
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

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
        if (_lists.IsActive) CutSynchronisation(effects);
        if (view.Transitional) return;
        _view = view.Id;
        var kept = new HashSet<ViewMember>(view.Members);
        kept.ExceptWith(view.Joined);
        _self = Self(view);
        kept.Add(_self);
        _table.StageOnly(kept);
        Emit(GroupReason.NodeDown, effects);
        if (!_table.TryNode(_self.Node, _self.Boot, out _)) _table.AddNode(_self);
        Invariant.Holds(_table.NodeCount <= view.Members.Count, "CPG-2", $"{_table.NodeCount} nodes in a view of {view.Members.Count}");
        if (_table.NodeCount == view.Members.Count) return;
        _lists.Begin(view);
        _owesList = true;
        WriteOwedList(effects);
    }

    /// <summary>Submits this node's join list once all parts of its previous list have been delivered, so at most one list is queued however often the view changes.</summary>
    /// <remarks>The delay does not affect the content, because this node's memberships cannot change during an exchange.</remarks>
    private void WriteOwedList(ICpgEffects effects)
    {
        if (!_owesList || _ownParts > 0 || !_lists.IsActive) return;
        Invariant.Holds(_table.TryNode(_self.Node, _self.Boot, out var own), "CPG-1", $"node {_self.Node}");
        _owesList = false;
        _ownParts = new JoinListWriter(_view.Ring, ControlBytes, effects).Write(_table.Groups(), own!);   // not null: checked above
    }

    /// <summary>Handles the delivery of one part of this node's own join list, possibly in a later view than the one it was written for.</summary>
    private void OnOwnPart(ICpgEffects effects)
    {
        if (_ownParts > 0) _ownParts--;
        WriteOwedList(effects);
    }

    private void OnJoinList(in Delivery delivery, ReadOnlySpan<byte> payload, ICpgEffects effects)
    {
        if (_lists.Take(delivery, payload) is { } error) Counters.Drop(error);
        if (_lists.IsComplete) EndSynchronisation(effects);
    }

    /// <summary>Completes the exchange: replaces each node's memberships with its join list, then processes the buffered messages.</summary>
    /// <remarks>Nodes from different views hold different state. The result is the same on all of them only because it depends on the lists alone.</remarks>
    private void EndSynchronisation(ICpgEffects effects)
    {
        Counters.Synchronisations++;
        _table.BeginConfirmation();
        foreach (var (name, list) in _lists.All)
        {
            if (_table.TryNode(name.Node, name.Boot, out var known)) RemoveGhosts(known, list);
        }

        Emit(GroupReason.ProcessDown, effects);
        foreach (var (name, list) in _lists.All)
        {
            if (!_table.TryNode(name.Node, name.Boot, out var node)) node = _table.AddNode(name);
            foreach (var part in list.Parts) TakeList(node, part);
        }

        Emit(GroupReason.NodeUp, effects);
        _lists.End();
        ProcessWaiting(effects);
    }

    /// <summary>Removes the memberships that are missing from, or differ in, the node's own join list.</summary>
    private void RemoveGhosts(NodeMembers node, JoinList list)
    {
        foreach (var part in list.Parts)
        {
            var reader = new JoinListReader(part);
            while (reader.TryNext(out var entry))
            {
                if (node.Slots.TryGetValue(entry.Slot, out var membership) && !_table.Confirm(membership, entry, reader.Name)) RemoveGhost(node, membership);
            }
        }

        foreach (var ghost in _table.Unconfirmed(node)) RemoveGhost(node, ghost);
    }

    private void RemoveGhost(NodeMembers node, Membership ghost)
    {
        Counters.Ghosts++;
        _table.StageLeave(node, ghost);
        if (node.Name.Node == _options.Self) _local.Remove(ghost.Slot);
    }

    /// <summary>Adds the new memberships from one part of a join list. If a slot occurs more than once, the first entry wins, as in <see cref="RemoveGhosts"/>.</summary>
    private void TakeList(NodeMembers node, byte[] part)
    {
        var reader = new JoinListReader(part);
        while (reader.TryNext(out var entry))
        {
            if (node.Slots.ContainsKey(entry.Slot)) continue;
            if (_table.StageJoin(node, entry.Slot, entry.Session, entry.Pid, reader.Name) is { } error) Counters.Drop(error);
        }
    }

    private void CutSynchronisation(ICpgEffects effects)
    {
        Counters.SynchronisationsCut++;
        _lists.End();
        ProcessWaiting(effects);
    }

    private void ProcessWaiting(ICpgEffects effects)
    {
        for (var index = 0; index < _waiting.Count; index++)
        {
            var payload = _waiting.Read(index, out var delivery);
            Process(delivery, payload, effects);
        }

        _waiting.Clear();
    }

    private ViewMember Self(View view)
    {
        foreach (var member in view.Members)
        {
            if (member.Node == _options.Self) return member;
        }

        throw new InvariantBrokenException("CPG-1", $"node {_self.Node}");
    }
}

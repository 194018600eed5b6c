using Membership.Totem;

namespace Membership.Invariants;

/// <summary>Splits a history that spans days into segments, so that each segment can be checked completely and then discarded.</summary>
public sealed partial class HistoryChecker
{
    /// <summary>The number of events, messages and views that this segment holds.</summary>
    public int SegmentItemCount => _graph.Count + _incarnations.Sum(static node => node.Events.Count);

    /// <summary>
    /// Whether the segment can end now. No view is partly installed and no message is partly delivered, so the next segment does not need
    /// this segment's message order.
    /// </summary>
    public bool CanEndSegment => HealthyNodes.All(IsCaughtUpWithRing);

    /// <summary>
    /// Runs the whole-history checks on this segment and returns the checker for the next one. Requires <see cref="CanEndSegment"/>.
    /// </summary>
    /// <remarks>
    /// The next segment starts with each node's current view, groups, quorum state and undelivered messages. Incarnations get new indexes,
    /// which <see cref="IndexOf"/> returns.
    /// </remarks>
    public HistoryChecker EndSegment()
    {
        RunFinalChecks(new HistoryEnding());
        var next = new HistoryChecker(options)
        {
            RequiresSingleQuoratePartition = RequiresSingleQuoratePartition,
            RequiresPrimaryViewOverlap = RequiresPrimaryViewOverlap,
            ChecksExclusiveIntervals = ChecksExclusiveIntervals,
            _lastPrimary = _lastPrimary,
        };
        next._violations.AddRange(_violations);
        next._exclusiveIntervals.AddRange(_exclusiveIntervals);
        var current = HealthyNodes.SelectMany(static node => node.View?.Members ?? []).ToHashSet();
        current.UnionWith(_incarnations.GroupBy(static node => node.Name.Node).Select(static starts => starts.Last().Name));
        var carried = _incarnations.FindAll(node => current.Contains(node.Name));
        foreach (var node in carried) next.AddIncarnation(node.Name);
        foreach (var node in carried) next.CarryOverView(node);
        foreach (var node in carried) next.CarryOverMessages(node, this);
        foreach (var node in carried) next.CarryOverQuorum(node, this);
        (next.RegularViewCount, next.SendCount, next.DeliveryCount) = (RegularViewCount, SendCount, DeliveryCount);
        (next.GroupChangeCount, next.GroupDeliveryCount) = (GroupChangeCount, GroupDeliveryCount);
        return next;
    }

    private bool IsCaughtUpWithRing(IncarnationRecord node)
    {
        if (node.View is not { } view) return true;
        if (view.Id.IsTransitional || node.Epoch is not { } epoch || node.Groups.Epoch is not { } groups) return false;
        if (epoch.Position != epoch.Ring.OrderedMessages.Count) return false;
        return view.Members.Select(GetOrAddIncarnation).Where(static member => member.StopReason is null).All(member =>
            member.View == view && member.Groups.Epoch is { } other
            && EventsSharedWith(groups, other).Count == EventsSharedWith(other, groups).Count);
    }

    private void CarryOverView(IncarnationRecord old)
    {
        var node = GetOrAddIncarnation(old.Name);
        (node.Identity, node.StopReason) = (old.Identity, old.StopReason);
        if (old.View is not { } view || old.Epoch is not { Ring.RegularView: { } regular } epoch) return;
        var ring = GetOrAddRing(epoch.Ring.Id);
        GetOrAddView(node, regular.Id, regular.Members).InstalledBy.Add(node.IndexInFrame);
        ring.IsInstalledByAll |= epoch.Ring.IsInstalledByAll;
        node.View = GetOrAddView(node, view.Id, view.Members);
        node.View.InstalledBy.Add(node.IndexInFrame);
        var next = new RingMembershipPeriod(node, ring, isPartial: false);
        next.RecoveryPeers.AddRange(epoch.RecoveryPeers);
        ring.Epochs.Add(next);
        node.Epochs.Add(next);
        if (old.Groups.Epoch is not { } groups) return;
        var carried = new GroupViewPeriod(node, ring, groups.KnownIncarnations)
        {
            HasSeenUnknownNode = groups.HasSeenUnknownNode,
            HasAllJoinLists = groups.HasAllJoinLists,
            HasOrderedEvent = groups.HasOrderedEvent,
        };
        carried.GroupsAwaitingNodeDown.UnionWith(groups.GroupsAwaitingNodeDown);
        carried.GroupsWithNodeUp.UnionWith(groups.GroupsWithNodeUp);
        node.Groups.Epoch = carried;
        _groupEpochs.Add(carried);
    }

    private void CarryOverMessages(IncarnationRecord old, HistoryChecker before)
    {
        var node = GetOrAddIncarnation(old.Name);
        foreach (var message in old.SentMessages.Values.Where(static message => message is { IsSent: true, IsFailed: false, Ring: null }))
        {
            var copy = GetOrAddMessage(node, message.Counter);
            (copy.IsSent, copy.SentAt, copy.Hash, copy.Size, copy.Level) =
                (true, message.SentAt, message.Hash, message.Size, message.Level);
        }

        foreach (var sender in _incarnations)
        {
            var index = before._byName[sender.Name].IndexInFrame;
            node.FifoStateBySender.Add(old.FifoStateBySender.ElementAtOrDefault(index));
            if (old.Groups.LastCounterBySender.TryGetValue(index, out var last))
                node.Groups.LastCounterBySender[sender.IndexInFrame] = last;
        }

        var (from, to) = (old.Groups, node.Groups);
        to.MembersHash = from.MembersHash;
        foreach (var (slot, request) in from.JoinRequestsBySlot) to.JoinRequestsBySlot.Add(slot, request);
        foreach (var (member, requests) in from.ByMember) to.ByMember.Add(member, requests);
        foreach (var (name, group) in from.Groups) to.Groups.Add(name, group);
        foreach (var (counter, sent) in from.SentMessages.Where(static pair => pair.Value.Outcome is null))
            to.SentMessages.Add(counter, sent);
    }

    private void CarryOverQuorum(IncarnationRecord old, HistoryChecker before)
    {
        var index = IndexOf(old.Name);
        if (before._quorumStates.TryGetValue(old.IndexInFrame, out var quorumState)) _quorumStates[index] = quorumState;
        foreach (var ring in new[] { quorumState.View?.Id.Ring, old.Epoch?.Ring.Id }.OfType<RingId>())
        {
            if (before._quorumStatesByRing.TryGetValue(ring, out var ringStates)) _quorumStatesByRing[ring] = ringStates;
            if (before._quorumReportCounts.TryGetValue((old.IndexInFrame, ring), out var reportCount))
                _quorumReportCounts[(index, ring)] = reportCount;
            if (before._primaries.Contains(ring)) _primaries.Add(ring);
        }
    }
}

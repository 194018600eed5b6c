using Membership.Totem;

namespace Membership.Invariants;

/// <summary>Checks the invariants that require the complete history: I10, I12 to I16, I21, I24, I25 and I28.</summary>
public sealed partial class HistoryChecker
{
    /// <summary>Checks the invariants that require the complete history. Call once, after the last event.</summary>
    public void RunFinalChecks(HistoryEnding ending)
    {
        CheckTransitionalViewsInstalled();
        CheckInstallOrder();
        CheckTotalOrderIsAcyclic();
        CheckCausality();
        foreach (var ring in _rings.Values) CheckDeliveryObligations(ring, ending.IsQuiesced);
        RunFinalGroupChecks(ending.IsQuiesced);
        if (ending.StableSince is { } since) CheckNoSpuriousViews(since);
        if (!ending.IsQuiesced) return;
        CheckAllMembersInstalled();
        CheckTermination();
        if (ending.ConnectedPartitions is { } cliques) CheckFinalViewPerPartition(cliques);
    }

    private IEnumerable<IncarnationRecord> HealthyNodes => _incarnations.Where(node => node.IsObserved && node.StopReason is null);

    /// <summary>
    /// Checks I10: a member of a transitional view that enters the following ring must have installed that transitional view.
    /// </summary>
    private void CheckTransitionalViewsInstalled()
    {
        foreach (var view in _views.Values.Where(view => view.Id.IsTransitional).OrderBy(view => view.GraphIndex))
        {
            if (!_rings.TryGetValue(view.Id.Ring, out var next)) continue;
            foreach (var node in view.Members.Select(GetOrAddIncarnation))
            {
                if (node.JoinsLate || node.EpochOf(next) is not { } entered || view.InstalledBy.Contains(node.IndexInFrame)) continue;
                ReportViolation("I10", $"{view} includes {node}, which entered ring {entered.Ring.Id} without installing that view");
            }
        }
    }

    /// <summary>Checks I12: two nodes that install the same two views install them in the same order.</summary>
    private void CheckInstallOrder()
    {
        var positions = new Dictionary<int, int>();
        for (var first = 0; first < _incarnations.Count; first++)
        {
            positions.Clear();
            foreach (var historyEvent in _incarnations[first].Events)
            {
                if (historyEvent.Kind == HistoryEventKind.View) positions.TryAdd(historyEvent.Subject, positions.Count);
            }
            for (var second = first + 1; second < _incarnations.Count; second++)
                CompareInstalls(_incarnations[first], positions, _incarnations[second]);
        }
    }

    private void CompareInstalls(IncarnationRecord first, Dictionary<int, int> positions, IncarnationRecord second)
    {
        var (highest, highestView) = (-1, -1);
        foreach (var historyEvent in second.Events)
        {
            if (historyEvent.Kind != HistoryEventKind.View || !positions.TryGetValue(historyEvent.Subject, out var position)) continue;
            if (position < highest)
            {
                ReportViolation(
                    "I12",
                    $"{second} installed {_graph[highestView]} before {_graph[historyEvent.Subject]}, "
                    + $"but {first} installed them in the opposite order");
                return;
            }
            (highest, highestView) = (position, historyEvent.Subject);
        }
    }

    /// <summary>
    /// Checks I16: one total order covers the deliveries and views of all nodes. The graph that links consecutive events of each node must
    /// be acyclic.
    /// </summary>
    private void CheckTotalOrderIsAcyclic()
    {
        var edges = new HashSet<(int From, int To)>();
        var incoming = new int[_graph.Count];
        var outgoing = new List<int>?[_graph.Count];
        foreach (var node in _incarnations)
        {
            var last = -1;
            foreach (var historyEvent in node.Events)
            {
                if (historyEvent.Kind is not (HistoryEventKind.Deliver or HistoryEventKind.View)) continue;
                if (last >= 0 && last != historyEvent.Subject && edges.Add((last, historyEvent.Subject)))
                {
                    (outgoing[last] ??= []).Add(historyEvent.Subject);
                    incoming[historyEvent.Subject]++;
                }
                last = historyEvent.Subject;
            }
        }
        var ready = new Stack<int>(Enumerable.Range(0, _graph.Count).Where(vertex => incoming[vertex] == 0));
        var sorted = 0;
        while (ready.TryPop(out var vertex))
        {
            sorted++;
            foreach (var next in outgoing[vertex] ?? [])
            {
                if (--incoming[next] == 0) ready.Push(next);
            }
        }
        if (sorted == _graph.Count) return;
        var cycle = FindCycle(incoming, outgoing);
        ReportViolation(
            "I16", $"no total order of events is consistent with all nodes: found a cycle of {cycle.Length} events", [.. cycle.Take(20)]);
    }

    /// <summary>
    /// Finds a cycle among the vertices that the topological sort left over, by following edges backwards until a vertex repeats.
    /// </summary>
    private string[] FindCycle(int[] incoming, List<int>?[] outgoing)
    {
        var before = new Dictionary<int, int>();
        for (var vertex = 0; vertex < incoming.Length; vertex++)
        {
            if (incoming[vertex] == 0) continue;
            foreach (var next in outgoing[vertex] ?? []) before.TryAdd(next, vertex);
        }
        var walk = new List<int> { before.Keys.First(vertex => incoming[vertex] > 0) };
        while (true)
        {
            var previous = before[walk[^1]];
            var start = walk.IndexOf(previous);
            if (start >= 0)
            {
                walk.RemoveRange(0, start);
                walk.Reverse();
                return [.. walk.Select(vertex => _graph[vertex].ToString()!)];
            }
            walk.Add(previous);
        }
    }

    /// <summary>
    /// Checks I21 across views: a node that delivers a message that node p sent in a later ring must have delivered what p delivered in an
    /// earlier ring that both were in.
    /// </summary>
    private void CheckCausality()
    {
        foreach (var sender in _incarnations)
        {
            foreach (var receiver in _incarnations)
            {
                if (sender == receiver) continue;
                for (var i = 0; i < receiver.Epochs.Count - 1; i++)
                {
                    var epoch = receiver.Epochs[i];
                    if (epoch.IsPartial || sender.EpochOf(epoch.Ring) is not { IsPartial: false } seen) continue;
                    if (!DeliversLaterMessage(receiver, i, sender)) continue;
                    CheckCausalPredecessors(seen, epoch);
                }
            }
        }
    }

    private static bool DeliversLaterMessage(IncarnationRecord receiver, int epoch, IncarnationRecord sender)
    {
        var first = sender.Epochs.FindIndex(own => own.Ring == receiver.Epochs[epoch].Ring);
        for (var later = epoch + 1; later < receiver.Epochs.Count; later++)
        {
            var ring = receiver.Epochs[later].Ring;
            if (sender.Epochs.FindIndex(own => own.Ring == ring) <= first) continue;
            foreach (var message in ring.OrderedMessages)
            {
                if (message.Sender == sender && message.DeliveredBy.Contains(receiver.IndexInFrame)) return true;
            }
        }
        return false;
    }

    private void CheckCausalPredecessors(RingMembershipPeriod seen, RingMembershipPeriod epoch)
    {
        if (seen.Count == epoch.Count && seen.DeliveryHash == epoch.DeliveryHash) return;
        foreach (var message in seen.Ring.OrderedMessages)
        {
            if (!message.DeliveredBy.Contains(seen.Owner.IndexInFrame) || message.DeliveredBy.Contains(epoch.Owner.IndexInFrame)) continue;
            if (epoch.TransitionalView?.MemberSet.Contains(message.Sender.IndexInFrame) != true) continue;
            ReportViolation(
                "I21",
                $"{epoch.Owner} delivered a message that {seen.Owner} sent after {message}, but not {message} itself, "
                + $"although its sender is in the transitional view",
                DescribeDeliveries(message));
            return;
        }
    }

    /// <summary>
    /// Checks I25 and I28: if a message was delivered in a view that includes a node, and that node is obliged to deliver it, the node must
    /// deliver it or stop.
    /// </summary>
    private void CheckDeliveryObligations(RingRecord ring, bool isQuiesced)
    {
        foreach (var epoch in ring.Epochs)
        {
            var owner = epoch.Owner;
            if (epoch.IsPartial || !owner.IsObserved || (!epoch.IsClosed && (!isQuiesced || owner.StopReason is not null))) continue;
            var start = epoch.FirstSkippedPosition >= 0 ? epoch.FirstSkippedPosition : Math.Max(epoch.Position, 0);
            for (var position = start; position < ring.OrderedMessages.Count; position++)
            {
                var message = ring.OrderedMessages[position];
                if (message.DeliveredBy.Contains(owner.IndexInFrame) || !ReportIfDeliveryWasRequired(epoch, message)) continue;
                break;
            }
        }
    }

    private bool ReportIfDeliveryWasRequired(RingMembershipPeriod epoch, MessageRecord message)
    {
        var owner = epoch.Owner;
        if (message.Level == DeliveryLevel.Safe && message.DeliveredInRegularView)
        {
            ReportViolation(
                "I25",
                $"{owner} did not deliver safe {message}, although it was a member of {epoch.Ring.RegularView}, "
                + $"in which the message was delivered",
                DescribeDeliveries(message));
            return true;
        }
        if (message.TransitionalDeliveryViews?.Find(view => view.MemberSet.Contains(owner.IndexInFrame) && view != epoch.TransitionalView)
            is not { } elsewhere)
            return false;
        var invariant = message.Level == DeliveryLevel.Safe ? "I25" : "I28";
        ReportViolation(
            invariant,
            $"{owner} is a member of {elsewhere}, in which {message} was delivered, "
            + $"but did not deliver it in {epoch.TransitionalView?.ToString() ?? "its ring"}",
            DescribeDeliveries(message));
        return true;
    }

    private void CheckNoSpuriousViews(long since)
    {
        foreach (var node in _incarnations)
        {
            foreach (var historyEvent in node.Events)
            {
                if (historyEvent.Kind != HistoryEventKind.View || historyEvent.At <= since) continue;
                ReportViolation(
                    "I15",
                    $"{node} installed {_graph[historyEvent.Subject]} {(historyEvent.At - since) / 1e6:F0} ms after the last event that "
                    + $"could justify a view change");
                return;
            }
        }
    }

    /// <summary>Checks I13: no node remains in a view that one of the view's healthy members never installs.</summary>
    private void CheckAllMembersInstalled()
    {
        foreach (var node in HealthyNodes)
        {
            if (node.Epoch is not { Ring.RegularView: { } view }) continue;
            foreach (var member in view.Members.Select(GetOrAddIncarnation))
            {
                if (member.IsObserved && member.StopReason is null && !view.InstalledBy.Contains(member.IndexInFrame))
                    ReportViolation("I13", $"{node} remains in {view}, which its healthy member {member} never installed");
            }
        }
    }

    /// <summary>Checks I24: every accepted message is delivered by its sender and by all nodes that remain in the sender's view.</summary>
    private void CheckTermination()
    {
        foreach (var sender in HealthyNodes)
        {
            foreach (var message in sender.SentMessages.Values)
            {
                if (message is not { IsSent: true, IsFailed: false }) continue;
                if (!message.DeliveredBy.Contains(sender.IndexInFrame))
                {
                    ReportViolation("I24", $"{sender} accepted {message} but never delivered it", DescribeDeliveries(message));
                    return;
                }
                var absent = HealthyNodes.FirstOrDefault(node => node.Epoch?.Ring == message.Ring && node.View == sender.View &&
                    !node.Epoch!.IsPartial && !message.DeliveredBy.Contains(node.IndexInFrame));
                if (absent is null || sender.Epoch?.Ring != message.Ring) continue;
                ReportViolation(
                    "I24", $"{absent} remained in the same view as {sender} but never delivered {message}", DescribeDeliveries(message));
                return;
            }
        }
    }

    /// <summary>Checks I14: each fully connected set of nodes ends in one regular view that has exactly those members.</summary>
    private void CheckFinalViewPerPartition(IReadOnlyList<IReadOnlyList<int>> cliques)
    {
        foreach (var clique in cliques)
        {
            var members = clique.Select(index => _incarnations[index]).ToList();
            foreach (var node in members)
            {
                var fits = node.View is { Id.IsTransitional: false } view && view.Members.Length == members.Count &&
                    members.TrueForAll(member => view.MemberSet.Contains(member.IndexInFrame));
                if (fits && node.View == members[0].View) continue;
                ReportViolation(
                    "I14",
                    $"{node} ended in {node.View?.ToString() ?? "no view"}; "
                    + $"expected one common view with members ({string.Join(' ', members)})");
                return;
            }
        }
    }
}

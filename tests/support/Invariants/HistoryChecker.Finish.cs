using Membership.Totem;

namespace Membership.Invariants;

/// <summary>Checks the invariants that require the complete history: I10, I12 to I16, I21, I24, I25 and I28.</summary>
public sealed partial class HistoryChecker
{
    /// <summary>Checks the invariants that require the complete history. Call once, after the last event.</summary>
    public void Finish(HistoryEnding ending)
    {
        CheckTransitionalMembersMoved();
        CheckInstallOrder();
        CheckAcyclic();
        CheckCausality();
        foreach (var ring in _rings.Values) CheckDuties(ring, ending.IsQuiesced);
        FinishGroups(ending.IsQuiesced);
        if (ending.CalmSince is { } since) CheckCalm(since);
        if (!ending.IsQuiesced) return;
        CheckEverybodyEntered();
        CheckTermination();
        if (ending.Cliques is { } cliques) CheckCliques(cliques);
    }

    private IEnumerable<IncarnationRecord> Healthy => _incarnations.Where(node => node.IsObserved && node.Stopped is null);

    /// <summary>Checks I10: a member of a transitional view that enters the following ring must have installed that transitional view.</summary>
    private void CheckTransitionalMembersMoved()
    {
        foreach (var view in _views.Values.Where(view => view.Id.IsTransitional).OrderBy(view => view.Graph))
        {
            if (!_rings.TryGetValue(view.Id.Ring, out var next)) continue;
            foreach (var node in view.Members.Select(Incarnation))
            {
                if (node.JoinsLate || node.EpochOf(next) is not { } entered || view.InstalledBy.Contains(node.Index)) continue;
                Broken("I10", $"{view} includes {node}, which entered ring {entered.Ring.Id} without installing that view");
            }
        }
    }

    /// <summary>Checks I12: two nodes that install the same two views install them in the same order.</summary>
    private void CheckInstallOrder()
    {
        var places = new Dictionary<int, int>();
        for (var first = 0; first < _incarnations.Count; first++)
        {
            places.Clear();
            foreach (var happened in _incarnations[first].Events)
            {
                if (happened.Kind == HistoryEventKind.View) places.TryAdd(happened.Subject, places.Count);
            }
            for (var second = first + 1; second < _incarnations.Count; second++) CompareInstalls(_incarnations[first], places, _incarnations[second]);
        }
    }

    private void CompareInstalls(IncarnationRecord first, Dictionary<int, int> places, IncarnationRecord second)
    {
        var (highest, highestView) = (-1, -1);
        foreach (var happened in second.Events)
        {
            if (happened.Kind != HistoryEventKind.View || !places.TryGetValue(happened.Subject, out var place)) continue;
            if (place < highest)
            {
                Broken("I12", $"{second} installed {_graph[highestView]} before {_graph[happened.Subject]}, but {first} installed them in the opposite order");
                return;
            }
            (highest, highestView) = (place, happened.Subject);
        }
    }

    /// <summary>Checks I16: one total order covers the deliveries and views of all nodes. The graph that links consecutive events of each node must be acyclic.</summary>
    private void CheckAcyclic()
    {
        var edges = new HashSet<(int From, int To)>();
        var incoming = new int[_graph.Count];
        var outgoing = new List<int>?[_graph.Count];
        foreach (var node in _incarnations)
        {
            var last = -1;
            foreach (var happened in node.Events)
            {
                if (happened.Kind is not (HistoryEventKind.Deliver or HistoryEventKind.View)) continue;
                if (last >= 0 && last != happened.Subject && edges.Add((last, happened.Subject)))
                {
                    (outgoing[last] ??= []).Add(happened.Subject);
                    incoming[happened.Subject]++;
                }
                last = happened.Subject;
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
        var cycle = Cycle(incoming, outgoing);
        Broken("I16", $"no total order of events is consistent with all nodes: found a cycle of {cycle.Length} events", [.. cycle.Take(20)]);
    }

    /// <summary>Finds a cycle among the vertices that the topological sort left over, by following edges backwards until a vertex repeats.</summary>
    private string[] Cycle(int[] incoming, List<int>?[] outgoing)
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

    /// <summary>Checks I21 across views: a node that delivers a message that node p sent in a later ring must have delivered what p delivered in an earlier ring that both were in.</summary>
    private void CheckCausality()
    {
        foreach (var sender in _incarnations)
        {
            foreach (var reader in _incarnations)
            {
                if (sender == reader) continue;
                for (var i = 0; i < reader.Epochs.Count - 1; i++)
                {
                    var epoch = reader.Epochs[i];
                    if (epoch.IsPartial || sender.EpochOf(epoch.Ring) is not { IsPartial: false } seen) continue;
                    if (!ReadsLaterMessage(reader, i, sender)) continue;
                    CheckSeen(seen, epoch);
                }
            }
        }
    }

    private static bool ReadsLaterMessage(IncarnationRecord reader, int epoch, IncarnationRecord sender)
    {
        var first = sender.Epochs.FindIndex(own => own.Ring == reader.Epochs[epoch].Ring);
        for (var later = epoch + 1; later < reader.Epochs.Count; later++)
        {
            var ring = reader.Epochs[later].Ring;
            if (sender.Epochs.FindIndex(own => own.Ring == ring) <= first) continue;
            foreach (var message in ring.Order)
            {
                if (message.Sender == sender && message.DeliveredBy.Contains(reader.Index)) return true;
            }
        }
        return false;
    }

    private void CheckSeen(Epoch seen, Epoch epoch)
    {
        if (seen.Count == epoch.Count && seen.Chain == epoch.Chain) return;
        foreach (var message in seen.Ring.Order)
        {
            if (!message.DeliveredBy.Contains(seen.Owner.Index) || message.DeliveredBy.Contains(epoch.Owner.Index)) continue;
            if (epoch.Transitional?.MemberSet.Contains(message.Sender.Index) != true) continue;
            Broken("I21", $"{epoch.Owner} delivered a message that {seen.Owner} sent after {message}, but not {message} itself, although its sender is in the transitional view", Who(message));
            return;
        }
    }

    /// <summary>Checks I25 and I28: if a message was delivered in a view that includes a node, and that node is obliged to deliver it, the node must deliver it or stop.</summary>
    private void CheckDuties(RingRecord ring, bool isQuiesced)
    {
        foreach (var epoch in ring.Epochs)
        {
            var owner = epoch.Owner;
            if (epoch.IsPartial || !owner.IsObserved || (!epoch.IsClosed && (!isQuiesced || owner.Stopped is not null))) continue;
            var start = epoch.FirstSkipped >= 0 ? epoch.FirstSkipped : Math.Max(epoch.Position, 0);
            for (var place = start; place < ring.Order.Count; place++)
            {
                var message = ring.Order[place];
                if (message.DeliveredBy.Contains(owner.Index) || !CheckDuty(epoch, message)) continue;
                break;
            }
        }
    }

    private bool CheckDuty(Epoch epoch, MessageRecord message)
    {
        var owner = epoch.Owner;
        if (message.Level == DeliveryLevel.Safe && message.InRegular)
        {
            Broken("I25", $"{owner} did not deliver safe {message}, although it was a member of {epoch.Ring.Regular}, in which the message was delivered", Who(message));
            return true;
        }
        if (message.InTransitional?.Find(view => view.MemberSet.Contains(owner.Index) && view != epoch.Transitional) is not { } elsewhere) return false;
        var rule = message.Level == DeliveryLevel.Safe ? "I25" : "I28";
        Broken(rule, $"{owner} is a member of {elsewhere}, in which {message} was delivered, but did not deliver it in {epoch.Transitional?.ToString() ?? "its ring"}", Who(message));
        return true;
    }

    private void CheckCalm(long since)
    {
        foreach (var node in _incarnations)
        {
            foreach (var happened in node.Events)
            {
                if (happened.Kind != HistoryEventKind.View || happened.At <= since) continue;
                Broken("I15", $"{node} installed {_graph[happened.Subject]} {(happened.At - since) / 1e6:F0} ms after the last event that could justify a view change");
                return;
            }
        }
    }

    /// <summary>Checks I13: no node remains in a view that one of the view's healthy members never installs.</summary>
    private void CheckEverybodyEntered()
    {
        foreach (var node in Healthy)
        {
            if (node.Epoch is not { Ring.Regular: { } view }) continue;
            foreach (var member in view.Members.Select(Incarnation))
            {
                if (member.IsObserved && member.Stopped is null && !view.InstalledBy.Contains(member.Index))
                    Broken("I13", $"{node} remains in {view}, which its healthy member {member} never installed");
            }
        }
    }

    /// <summary>Checks I24: every accepted message is delivered by its sender and by all nodes that remain in the sender's view.</summary>
    private void CheckTermination()
    {
        foreach (var sender in Healthy)
        {
            foreach (var message in sender.Messages.Values)
            {
                if (message is not { IsSent: true, IsFailed: false }) continue;
                if (!message.DeliveredBy.Contains(sender.Index))
                {
                    Broken("I24", $"{sender} accepted {message} but never delivered it", Who(message));
                    return;
                }
                var absent = Healthy.FirstOrDefault(node => node.Epoch?.Ring == message.Ring && node.View == sender.View &&
                    !node.Epoch!.IsPartial && !message.DeliveredBy.Contains(node.Index));
                if (absent is null || sender.Epoch?.Ring != message.Ring) continue;
                Broken("I24", $"{absent} remained in the same view as {sender} but never delivered {message}", Who(message));
                return;
            }
        }
    }

    /// <summary>Checks I14: each fully connected set of nodes ends in one regular view that has exactly those members.</summary>
    private void CheckCliques(IReadOnlyList<IReadOnlyList<int>> cliques)
    {
        foreach (var clique in cliques)
        {
            var members = clique.Select(index => _incarnations[index]).ToList();
            foreach (var node in members)
            {
                var fits = node.View is { Id.IsTransitional: false } view && view.Members.Length == members.Count &&
                    members.TrueForAll(member => view.MemberSet.Contains(member.Index));
                if (fits && node.View == members[0].View) continue;
                Broken("I14", $"{node} ended in {node.View?.ToString() ?? "no view"}; expected one common view with members ({string.Join(' ', members)})");
                return;
            }
        }
    }
}

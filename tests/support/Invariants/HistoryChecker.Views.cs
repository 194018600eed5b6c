using System.Runtime.InteropServices;
using Membership.Totem;

namespace Membership.Invariants;

/// <summary>Checks the invariants that installing a view can violate: I7 to I11, and at the end of an epoch also I22 and I23.</summary>
public sealed partial class HistoryChecker
{
    /// <summary>Records and checks the installation of a view on a node.</summary>
    public void RecordViewInstall(int incarnation, long at, ViewId id, IReadOnlyList<ViewMember> members)
    {
        var node = _incarnations[incarnation];
        var view = GetOrAddView(node, id, members);
        node.Events.Add(new HistoryEvent(HistoryEventKind.View, at, view.GraphIndex));
        view.InstalledBy.Add(node.IndexInFrame);
        if (!view.MemberSet.Contains(node.IndexInFrame)) ReportViolation("I8", $"{node} installed {view} without being a member of it");

        var before = node.View;
        node.View = view;
        if (!CheckViewsAlternate(node, before, view)) return;
        if (id.IsTransitional) EnterTransitionalView(node, before!, view);
        else EnterRegularView(node, before, view);
        ForgetAbsentSenders(node, view);
        UpdateGroupsForView(node, before, view);
    }

    private ViewRecord GetOrAddView(IncarnationRecord node, ViewId id, IReadOnlyList<ViewMember> members)
    {
        ref var known = ref CollectionsMarshal.GetValueRefOrAddDefault(_views, id, out var exists);
        if (exists)
        {
            if (!members.SequenceEqual(known!.Members))
                ReportViolation(
                    "I7",
                    $"{node} installed {id} with members ({string.Join(',', members.Select(member => member.Node.Value))}), "
                    + $"but other nodes installed {known}");
            return known;
        }
        known = new ViewRecord(_graph.Count, id, [.. members]);
        _graph.Add(known);
        if (!id.IsTransitional)
        {
            RegularViewCount++;
            GetOrAddRing(id.Ring).RegularView = known;
        }
        var view = known;
        foreach (var member in members) view.MemberSet.Add(GetOrAddIncarnation(member).IndexInFrame);
        return view;
    }

    private bool CheckViewsAlternate(IncarnationRecord node, ViewRecord? before, ViewRecord view)
    {
        var mustBeRegular = before is null || before.Id.IsTransitional;
        if (mustBeRegular != view.Id.IsTransitional) return true;
        ReportViolation(
            "I9", before is null ? $"{node} installed {view} as its first view" : $"{node} installed {view} directly after {before}");
        return false;
    }

    private void EnterTransitionalView(IncarnationRecord node, ViewRecord before, ViewRecord view)
    {
        node.Epoch!.TransitionalView = view;
        if (view.Id.OldRing != before.Id.Ring)
            ReportViolation("I10", $"{node} installed {view}, whose old ring is not the ring of {before}");
        CheckTransitionalIsSubset(node, view, before);
    }

    private void EnterRegularView(IncarnationRecord node, ViewRecord? before, ViewRecord view)
    {
        if (before is not null)
        {
            if (view.Id.Ring != before.Id.Ring) ReportViolation("I10", $"{node} installed {view}, which is not the new ring of {before}");
            CheckTransitionalIsSubset(node, before, view);
        }
        var identity = node.Identity;
        if (identity.HasInstalled && view.Id.Ring.Sequence <= identity.LastSequence)
            ReportViolation("I11", $"{node} installed {view} after ring sequence {identity.LastSequence:x}");
        identity.LastSequence = Math.Max(identity.LastSequence, view.Id.Ring.Sequence);
        identity.HasInstalled = true;

        if (node.Epoch is { } epoch) CloseEpoch(epoch);
        var ring = GetOrAddRing(view.Id.Ring);
        if (node.EpochOf(ring) is not null) return;
        var next = new RingMembershipPeriod(node, ring, node.JoinsLate && before is null);
        ring.Epochs.Add(next);
        node.Epochs.Add(next);
    }

    /// <summary>Checks that every member of a transitional view is also a member of the adjacent regular view.</summary>
    private void CheckTransitionalIsSubset(IncarnationRecord node, ViewRecord transitional, ViewRecord regular)
    {
        foreach (var member in transitional.Members)
        {
            if (!regular.MemberSet.Contains(GetOrAddIncarnation(member).IndexInFrame))
                ReportViolation(
                    "I10",
                    $"{node} installed {transitional} with {member.Node}/{(ushort)member.Incarnation:x4}, which is not in {regular}");
        }
    }

    private void CloseEpoch(RingMembershipPeriod epoch)
    {
        epoch.IsClosed = true;
        if (epoch.IsPartial) return;
        CheckOwnMessages(epoch);
        if (epoch.TransitionalView is not { } transitional) return;
        if (transitional.FirstClosedPeriod is not { } first)
        {
            transitional.FirstClosedPeriod = epoch;
            return;
        }
        if (first.Count == epoch.Count && first.DeliveryHash == epoch.DeliveryHash) return;
        var difference = epoch.Ring.OrderedMessages.Find(
            message => message.DeliveredBy.Contains(first.Owner.IndexInFrame) != message.DeliveredBy.Contains(epoch.Owner.IndexInFrame));
        ReportViolation(
            "I23",
            $"{first.Owner} and {epoch.Owner} both installed {transitional} but delivered {first.Count} and {epoch.Count} messages of ring "
            + $"{epoch.Ring.Id}",
            difference is null ? "the same messages in a different order" : DescribeDeliveries(difference));
    }

    private void CheckOwnMessages(RingMembershipPeriod epoch)
    {
        var order = epoch.Ring.OrderedMessages;
        for (var position = epoch.FirstSkippedPosition >= 0 ? epoch.FirstSkippedPosition : epoch.Position; position < order.Count;
            position++)
        {
            if (order[position].Sender != epoch.Owner || order[position].DeliveredBy.Contains(epoch.Owner.IndexInFrame)) continue;
            ReportViolation(
                "I22", $"{epoch.Owner} left ring {epoch.Ring.Id} without delivering its own {order[position]}",
                DescribeDeliveries(order[position]));
            return;
        }
    }

    /// <summary>
    /// Resets the FIFO gap check (I20) for senders outside the view, because they may send messages that this node never receives.
    /// </summary>
    private static void ForgetAbsentSenders(IncarnationRecord node, ViewRecord view)
    {
        for (var sender = 0; sender < node.FifoStateBySender.Count; sender++)
        {
            if (!view.MemberSet.Contains(sender)) node.FifoStateBySender[sender] = (node.FifoStateBySender[sender].Counter, false);
        }
    }
}

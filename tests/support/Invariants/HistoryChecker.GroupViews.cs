using Membership.Totem;

namespace Membership.Invariants;

/// <summary>Checks the group invariants that apply at view changes and at the end of the history: I33, I37 and I39.</summary>
public sealed partial class HistoryChecker
{
    /// <summary>Updates the group state of a node that has installed a view.</summary>
    private void UpdateGroupsForView(IncarnationRecord node, ViewRecord? before, ViewRecord view)
    {
        var groups = node.Groups;
        if (view.Id.IsTransitional)
        {
            if (groups.Epoch is { } ending)
                ending.SharedCountsAtTransitional = ending.SharedEvents.ToDictionary(shared => shared.Key, shared => shared.Value.Count);
            return;
        }

        HashSet<ViewMember> known = [node.Name];
        if (groups.Epoch is { } epoch && before is not null)
        {
            CloseGroupEpoch(node, epoch, before);
            known.UnionWith(epoch.HasAllJoinLists ? epoch.Ring.RegularView!.Members : epoch.KnownIncarnations);
            known.IntersectWith(before.Members);
            known.Add(node.Name);
        }

        var next = new GroupViewPeriod(node, GetOrAddRing(view.Id.Ring), known);
        foreach (var group in groups.Groups.Values)
        {
            if (group.Members.Any(member => !next.IsKnown(member.Node))) next.GroupsAwaitingNodeDown.Add(group.Name);
        }

        groups.Epoch = next;
        _groupEpochs.Add(next);
    }

    /// <summary>
    /// Checks I33: nodes that pass through the same transitional view have observed the same group changes and messages, and have the same
    /// group members.
    /// </summary>
    private void CloseGroupEpoch(IncarnationRecord node, GroupViewPeriod epoch, ViewRecord transitional)
    {
        CheckDepartedMembersRemoved(node, epoch, "the next view");
        if (epoch.HasSeenUnknownNode && !epoch.HasAllJoinLists)
            ReportViolation("I36", $"{node} observed group members of nodes in {epoch.Ring.RegularView} without having their join lists");
        epoch.MembersHash = node.Groups.MembersHash;
        if (!_groupEpochsByTransitionalView.TryGetValue(transitional.Id, out var others))
            _groupEpochsByTransitionalView.Add(transitional.Id, others = []);
        foreach (var other in others)
        {
            // Two nodes that were new to each other, and lacked some join lists when the view ended, have no common events to compare yet.
            if (epoch.HasAllJoinLists != other.HasAllJoinLists)
                ReportViolation(
                    "I33", $"{other.Owner} and {epoch.Owner} both installed {transitional}, but only one of them had all join lists");
            if (!KnowEachOther(epoch, other) && !epoch.HasAllJoinLists) continue;
            var (mine, theirs) = (EventsSharedWith(epoch, other), EventsSharedWith(other, epoch));
            if (!mine.SequenceEqual(theirs))
            {
                ReportViolation(
                    "I33",
                    $"{other.Owner} and {epoch.Owner} both installed {transitional} but observed {theirs.Count} and {mine.Count} group "
                    + $"events in ring " +
                        $"{epoch.Ring.Id}, of which the first "
                        + $"{mine.Zip(theirs).TakeWhile(pair => pair.First == pair.Second).Count()} match");
            }
            else if (epoch.MembersHash != other.MembersHash)
            {
                ReportViolation(
                    "I33", $"{other.Owner} and {epoch.Owner} both installed {transitional} but their groups have different members");
            }
        }

        others.Add(epoch);
    }

    private void RunFinalGroupChecks(bool isQuiesced)
    {
        foreach (var ring in _groupEpochs.GroupBy(epoch => epoch.Ring.Id))
        {
            var epochs = ring.ToList();
            for (var first = 0; first < epochs.Count; first++)
            {
                for (var second = first + 1; second < epochs.Count; second++) CheckGroupEventsArePrefix(epochs[first], epochs[second]);
            }
        }

        if (!isQuiesced) return;
        foreach (var node in HealthyNodes)
        {
            CheckEverySendHasOutcome(node);
            CheckFinalGroupMembers(node);
        }
    }

    /// <summary>
    /// Checks I33 within one regular view: whatever failures occur, the group events of one member are a prefix of those of the other.
    /// </summary>
    private void CheckGroupEventsArePrefix(GroupViewPeriod first, GroupViewPeriod second)
    {
        if (!KnowEachOther(first, second) && !(first.HasSeenUnknownNode && second.HasSeenUnknownNode)) return;
        var (left, right) = (EventsSharedWith(first, second), EventsSharedWith(second, first));
        var common = Math.Min(CountEventsInRegularView(first, second, left.Count), CountEventsInRegularView(second, first, right.Count));
        for (var i = 0; i < common; i++)
        {
            if (left[i] == right[i]) continue;
            ReportViolation("I33", $"{first.Owner} and {second.Owner} differ at group event {i + 1} in {first.Ring.RegularView}");
            return;
        }
    }

    private static int CountEventsInRegularView(GroupViewPeriod epoch, GroupViewPeriod other, int all) =>
        epoch.SharedCountsAtTransitional is { } counts ? counts.GetValueOrDefault(other.Owner.Name.Node) : all;

    /// <summary>Checks I39: a sender that keeps running is notified of the outcome of each of its messages.</summary>
    private void CheckEverySendHasOutcome(IncarnationRecord node)
    {
        foreach (var (counter, sent) in node.Groups.SentMessages)
        {
            if (sent.Outcome is not null) continue;
            ReportViolation(
                "I39",
                $"{node} was never notified of the outcome of its message {counter} to group "
                + $"{node.Groups.JoinRequestsBySlot[sent.Slot].Group}");
            return;
        }
    }

    /// <summary>
    /// Checks that, once the cluster is quiescent, a node's groups contain exactly the active memberships of the nodes in its view.
    /// </summary>
    private void CheckFinalGroupMembers(IncarnationRecord node)
    {
        if (node.View is not { } view || node.Groups.Epoch is not { } epoch) return;
        CheckDepartedMembersRemoved(node, epoch, "the end of the history");
        var owners = view.Members.Select(GetOrAddIncarnation).ToList();
        if (owners.Exists(owner => !owner.IsObserved)) return;
        var wanted = owners
            .SelectMany(owner =>
                owner.Groups.JoinRequestsBySlot.Values
                    .Where(request => request.IsActive)
                    .Select(request => (request.Group, request.Member)))
            .ToHashSet();
        var seen = node.Groups.Groups.Values.SelectMany(group => group.Members.Select(member => (group.Name, member))).ToHashSet();
        if (wanted.SetEquals(seen)) return;
        var (missing, surplus) = (wanted.Except(seen).Order().ToList(), seen.Except(wanted).Order().ToList());
        ReportViolation(
            "I33", $"{node} ended with {missing.Count} missing and {surplus.Count} unexpected group members",
            [.. missing.Concat(surplus).Take(5).Select(one => $"{one.Item1}: {FormatGroupMembers([one.Item2])}")]);
    }

    private static bool KnowEachOther(GroupViewPeriod first, GroupViewPeriod second) =>
        first.KnownIncarnations.Contains(second.Owner.Name) && second.KnownIncarnations.Contains(first.Owner.Name);

    private static List<ulong> EventsSharedWith(GroupViewPeriod epoch, GroupViewPeriod other) =>
        epoch.SharedEvents.GetValueOrDefault(other.Owner.Name.Node) ?? [];
}

using Membership.Cpg;
using Membership.Links;
using Membership.Totem;

namespace Membership.Invariants;

/// <summary>Checks the invariants that a single group event can violate: I33 to I40.</summary>
/// <remarks>
/// An incarnation <i>knows</i> another while its groups contain the other's members. This relation follows from the views. Members of the
/// transitional view remain known. All other members of a new view become known together, or not at all if the view ends first
/// (docs/internals/protocol/deviations.md, D18).
/// </remarks>
public sealed partial class HistoryChecker
{
    private readonly Dictionary<ViewId, List<GroupViewPeriod>> _groupEpochsByTransitionalView = [];
    private readonly List<GroupViewPeriod> _groupEpochs = [];

    /// <summary>The number of group message deliveries, summed over all incarnations.</summary>
    public long GroupDeliveryCount { get; private set; }

    /// <summary>The number of group membership changes, summed over all incarnations.</summary>
    public long GroupChangeCount { get; private set; }

    /// <summary>
    /// Records whether a node had the join lists of all members, or needed none, when its regular view ended. Call before recording the
    /// transitional view.
    /// </summary>
    public void RecordJoinListStatus(int incarnation, bool all)
    {
        if (_incarnations[incarnation].Groups.Epoch is { } epoch) epoch.HasAllJoinLists = all;
    }

    /// <summary>
    /// Records a session's join request. Call before passing the request to the node, which may deliver the join before it returns. Then
    /// call <see cref="RecordGroupJoinResult"/>.
    /// </summary>
    public void RecordGroupJoinRequest(int incarnation, uint session, uint pid, string group)
    {
        var node = _incarnations[incarnation];
        var key = (new GroupMember(node.Name.Node, pid, session), group);
        if (!node.Groups.ByMember.TryGetValue(key, out var requests)) node.Groups.ByMember.Add(key, requests = []);
        requests.Add(new JoinRequestRecord(key.Item1, group));
    }

    /// <summary>
    /// Records the result of the request passed to <see cref="RecordGroupJoinRequest"/>: the assigned slot, or null if the join was
    /// rejected.
    /// </summary>
    public void RecordGroupJoinResult(int incarnation, uint session, uint pid, string group, uint? slot)
    {
        var node = _incarnations[incarnation];
        var requests = node.Groups.ByMember[(new GroupMember(node.Name.Node, pid, session), group)];
        if (slot is not { } given)
        {
            requests.RemoveAt(requests.Count - 1);
            return;
        }

        requests[^1].Slot = given;
        if (!node.Groups.JoinRequestsBySlot.TryAdd(given, requests[^1])) ReportViolation("I33", $"{node} assigned slot {given} twice");
    }

    /// <summary>Records a request to leave a group. Call before passing the request to the node.</summary>
    public void RecordGroupLeaveRequest(int incarnation, uint slot) =>
        _incarnations[incarnation].Groups.JoinRequestsBySlot[slot].IsLeaveRequested = true;

    /// <summary>Records the end of a client session. Call before notifying the node.</summary>
    public void RecordSessionEnd(int incarnation, uint session)
    {
        foreach (var request in _incarnations[incarnation].Groups.JoinRequestsBySlot.Values)
        {
            if (request.Member.Session == session) request.IsSessionEnded = true;
        }
    }

    /// <summary>Records that a node accepted a group message for sending.</summary>
    public void RecordGroupSend(int incarnation, ulong counter, uint slot, ulong hash, int size, DeliveryLevel level)
    {
        var node = _incarnations[incarnation];
        if (!node.Groups.SentMessages.TryAdd(counter, new GroupSendRecord(slot, hash, size, level)))
            ReportViolation("I39", $"{node} accepted two group messages with the same counter {counter}");
    }

    /// <summary>Records that the sender was notified that its group message will not be delivered to any member.</summary>
    public void RecordGroupMessageDropped(int incarnation, ulong counter)
    {
        var node = _incarnations[incarnation];
        RecordOutcome(node, counter, "dropped");
        if (node.Groups.SentMessages.TryGetValue(counter, out var sent) && node.Groups.JoinRequestsBySlot[sent.Slot].IsActive)
            ReportViolation("I39", $"{node} dropped group message {counter}, although its sender is still a member");
    }

    /// <summary>Records and checks a group membership change that a node reported.</summary>
    public void RecordGroupChange(int incarnation, long at, GroupChange change)
    {
        var node = _incarnations[incarnation];
        GroupChangeCount++;
        if (!IsInCurrentView(node, change.View, $"{change.Reason} of group {change.Group}")) return;
        var epoch = node.Groups.Epoch!; // not null: checked by IsInCurrentView
        if (!node.Groups.Groups.TryGetValue(change.Group, out var group))
            node.Groups.Groups.Add(change.Group, group = new ObservedGroupState(change.Group));
        CheckMemberLists(node, group, change);
        if (change.Reason == GroupChangeReason.NodeDown) CheckNodeDown(node, epoch, group, change);
        else CheckDepartedMembersRemoved(node, epoch, $"{change.Reason} of group {change.Group}");
        if (change.Reason == GroupChangeReason.NodeUp) CheckNodeUp(node, epoch, change);
        ApplyGroupChange(node, group, change);
        foreach (var member in change.Joined) CheckChangeWasRequested(node, epoch, member, change);
        if (change.Reason is GroupChangeReason.NodeDown or GroupChangeReason.NodeUp) return;
        epoch.HasOrderedEvent = true;
        foreach (var member in change.Left) CheckChangeWasRequested(node, epoch, member, change);
        if (change.Joined.Count + change.Left.Count != 1)
            ReportViolation(
                "I35", $"{node} reported {change.Joined.Count + change.Left.Count} members in one {change.Reason} of group {change.Group}");
        if (change.Joined.Any(member => !epoch.IsKnown(member.Node))) epoch.HasSeenUnknownNode = true;
        var eventHash = MixHash(group.Hash ^ ((ulong)change.Reason + 1)) ^ MixHash((ulong)StableHash(change.Group));
        foreach (var member in epoch.Ring.RegularView!.Members) AddSharedEvent(epoch, member.Node, eventHash);
    }

    /// <summary>Records and checks the delivery of a group message to a node's sessions.</summary>
    public void RecordGroupDelivery(int incarnation, long at, in GroupDelivery message, ulong hash, int size)
    {
        var node = _incarnations[incarnation];
        GroupDeliveryCount++;
        var description = $"message {message.Order.Counter} from {FormatGroupMembers([message.Sender])} in group {message.Group}";
        if (!IsInCurrentView(node, message.View, description)) return;
        var epoch = node.Groups.Epoch!; // not null: checked by IsInCurrentView
        if (message.Order.Ring != epoch.Ring.Id)
            ReportViolation(
                "I38", $"{node} delivered {description}, ordered by ring {message.Order.Ring}, in the view of ring {epoch.Ring.Id}");
        CheckDepartedMembersRemoved(node, epoch, description);
        epoch.HasOrderedEvent = true;
        if (!epoch.IsKnown(message.Order.Sender)) epoch.HasSeenUnknownNode = true;
        if (!node.Groups.Groups.TryGetValue(message.Group, out var group) || !group.HasMember(message.Sender)
            || message.Sender.Node != message.Order.Sender)
        {
            ReportViolation(
                "I36",
                $"{node} delivered {description}, but the sender is not among the group's members "
                + $"({FormatGroupMembers(group?.Members ?? [])})");
            return;
        }

        if (!group.HasNode(node.Name.Node))
            ReportViolation(
                "I34", $"{node} delivered {description} while it had no member in the group (before its join or after its leave)");
        CheckMatchesSentMessage(node, message, hash, size, description);
        var eventHash = MixHash(group.Hash ^ message.Order.Counter)
            ^ MixHash(((ulong)message.Sender.Node.Value << 32) | message.Sender.Session) ^ hash;
        foreach (var member in epoch.Ring.RegularView!.Members)
        {
            if (group.HasNode(member.Node)) AddSharedEvent(epoch, member.Node, eventHash);
        }
    }

    private bool IsInCurrentView(IncarnationRecord node, ViewId view, string description)
    {
        if (node.Groups.Epoch is not { } epoch)
        {
            ReportViolation("I38", $"{node} reported {description} before its first view");
            return false;
        }

        if (view == ViewId.Regular(epoch.Ring.Id)) return true;
        ReportViolation("I38", $"{node} reported {description} for view {view} while in the view of ring {epoch.Ring.Id}");
        return false;
    }

    private void CheckMemberLists(IncarnationRecord node, ObservedGroupState group, GroupChange change)
    {
        var expected = group.Members.Except(change.Left).Union(change.Joined).Order().ToList();
        var isConsistent = change.Left.All(group.Members.Contains) && !change.Joined.Any(group.Members.Contains) &&
            (change.Joined.Count == 0) != (change.Left.Count == 0) &&
            (change.Joined.Count == 0)
                == (change.Reason is GroupChangeReason.Leave or GroupChangeReason.ProcessDown or GroupChangeReason.NodeDown);
        if (!isConsistent || !expected.SequenceEqual(change.Members) || !change.Joined.Order().SequenceEqual(change.Joined)
            || !change.Left.Order().SequenceEqual(change.Left))
        {
            ReportViolation(
                "I35",
                $"{node} changed group {change.Group} from ({FormatGroupMembers(group.Members)}) to ({FormatGroupMembers(change.Members)}) "
                + $"with an inconsistent {change.Reason} event: joined ({FormatGroupMembers(change.Joined)}) " +
                    $"left ({FormatGroupMembers(change.Left)})");
        }

        if (change.Change != group.Change + 1)
            ReportViolation(
                "I35", $"{node} reported change number {change.Change} of group {change.Group} directly after number {group.Change}");
    }

    private void CheckNodeDown(IncarnationRecord node, GroupViewPeriod epoch, ObservedGroupState group, GroupChange change)
    {
        if (epoch.HasOrderedEvent || epoch.GroupsWithNodeUp.Count > 0)
            ReportViolation("I37", $"{node} reported NodeDown for group {change.Group} after other group events of the same view");
        if (!epoch.GroupsAwaitingNodeDown.Remove(change.Group))
            ReportViolation("I37", $"{node} reported NodeDown for group {change.Group}, which had no members on departed nodes");
        var lost = group.Members.Where(member => !epoch.IsKnown(member.Node));
        if (!lost.SequenceEqual(change.Left))
            ReportViolation(
                "I37",
                $"{node} lost members ({FormatGroupMembers(lost)}) of group {change.Group} but reported "
                + $"({FormatGroupMembers(change.Left)})");
    }

    private void CheckDepartedMembersRemoved(IncarnationRecord node, GroupViewPeriod epoch, string description)
    {
        if (epoch.GroupsAwaitingNodeDown.Count == 0) return;
        ReportViolation(
            "I37",
            $"{node} reported {description} before removing the members on departed nodes from group "
            + $"{epoch.GroupsAwaitingNodeDown.Order(StringComparer.Ordinal).First()}");
        epoch.GroupsAwaitingNodeDown.Clear();
    }

    private void CheckNodeUp(IncarnationRecord node, GroupViewPeriod epoch, GroupChange change)
    {
        if (epoch.HasOrderedEvent)
            ReportViolation("I37", $"{node} reported NodeUp for group {change.Group} after an ordered group event of the same view");
        if (!epoch.GroupsWithNodeUp.Add(change.Group))
            ReportViolation("I35", $"{node} reported NodeUp for group {change.Group} twice in one view");
        epoch.HasSeenUnknownNode = true;
        foreach (var member in change.Joined)
        {
            if (epoch.IsKnown(member.Node))
                ReportViolation(
                    "I37",
                    $"{node} reported NodeUp for {FormatGroupMembers([member])} in group {change.Group}, "
                    + $"although it already knew that member's node");
        }
    }

    /// <summary>Checks that a member joins or leaves a group only on its own request, or because its session ended.</summary>
    private void CheckChangeWasRequested(IncarnationRecord node, GroupViewPeriod epoch, GroupMember member, GroupChange change)
    {
        var name = epoch.Ring.RegularView!.Members.FirstOrDefault(one => one.Node == member.Node);
        if (name == default)
        {
            ReportViolation(
                "I36",
                $"{node} reported {change.Reason} of {FormatGroupMembers([member])} in group {change.Group}, "
                + $"but that member's node is not in the view");
            return;
        }

        var owner = GetOrAddIncarnation(name);
        if (!owner.IsObserved) return;
        if (!owner.Groups.ByMember.TryGetValue((member, change.Group), out var requests) || requests.Count == 0)
        {
            ReportViolation(
                "I36",
                $"{node} reported {change.Reason} of {FormatGroupMembers([member])} in group {change.Group}, "
                + $"but that member never requested to join");
            return;
        }

        // The session may have rejoined in the meantime, so the leave may belong to an earlier request than the latest one.
        if (change.Reason == GroupChangeReason.Leave && !requests.Exists(one => one.IsLeaveRequested))
            ReportViolation(
                "I35",
                $"{node} reported that {FormatGroupMembers([member])} left group {change.Group}, but that member never requested to leave");
        if (change.Reason == GroupChangeReason.ProcessDown && !requests[^1].IsSessionEnded)
            ReportViolation(
                "I35",
                $"{node} reported ProcessDown for {FormatGroupMembers([member])} in group {change.Group}, "
                + $"but that member's session has not ended");
    }

    private void CheckMatchesSentMessage(IncarnationRecord node, in GroupDelivery message, ulong hash, int size, string description)
    {
        var sender = GetOrAddIncarnation(new ViewMember(message.Order.Sender, message.Order.SenderIncarnation));
        if (node.Groups.LastCounterBySender.TryGetValue(sender.IndexInFrame, out var last) && message.Order.Counter <= last)
            ReportViolation("I40", $"{node} delivered {description} after message {last} from the same node");
        node.Groups.LastCounterBySender[sender.IndexInFrame] = message.Order.Counter;
        if (!sender.IsObserved) return;
        if (!sender.Groups.SentMessages.TryGetValue(message.Order.Counter, out var sent))
        {
            ReportViolation("I36", $"{node} delivered {description}, which the sender's node never accepted");
            return;
        }

        var request = sender.Groups.JoinRequestsBySlot[sent.Slot];
        if (sent.Slot != message.Slot || request.Group != message.Group || request.Member != message.Sender)
            ReportViolation(
                "I36",
                $"{node} delivered {description} with slot {message.Slot}, but it was sent with slot {sent.Slot} by "
                + $"{FormatGroupMembers([request.Member])} to group {request.Group}");
        if (sent.Hash != hash || sent.Size != size || sent.Level != message.Order.Level)
            ReportViolation(
                "I40",
                $"{node} delivered {description} with {size} bytes and hash {hash:x16}, but it was sent with {sent.Size} bytes and hash "
                + $"{sent.Hash:x16}");
        if (sender == node) RecordOutcome(node, message.Order.Counter, "delivered");
    }

    /// <summary>Records the outcome of a group message, and checks that the sender receives only one outcome per message.</summary>
    private void RecordOutcome(IncarnationRecord node, ulong counter, string outcome)
    {
        if (!node.Groups.SentMessages.TryGetValue(counter, out var sent))
        {
            ReportViolation("I39", $"{node} was notified that group message {counter} was {outcome}, but it never sent that message");
            return;
        }

        if (sent.Outcome is { } before)
            ReportViolation("I39", $"{node} received a second outcome for group message {counter}: first {before}, then {outcome}");
        sent.Outcome = outcome;
    }

    private static void ApplyGroupChange(IncarnationRecord node, ObservedGroupState group, GroupChange change)
    {
        node.Groups.MembersHash -= group.Hash;
        group.Members = change.Members;
        group.Change = change.Change;
        group.Hash = (ulong)StableHash(change.Group);
        foreach (var member in change.Members)
            group.Hash = MixHash(group.Hash ^ ((ulong)member.Node.Value << 48) ^ ((ulong)member.Pid << 24) ^ member.Session);
        if (change.Members.Count == 0) node.Groups.Groups.Remove(group.Name);
        else node.Groups.MembersHash += group.Hash;
    }

    private static void AddSharedEvent(GroupViewPeriod epoch, NodeId with, ulong eventHash)
    {
        if (!epoch.SharedEvents.TryGetValue(with, out var eventHashes)) epoch.SharedEvents.Add(with, eventHashes = []);
        eventHashes.Add(eventHash);
    }

    /// <summary>Returns a hash of a string that is the same in every process, unlike string.GetHashCode.</summary>
    private static long StableHash(string text)
    {
        var code = 17UL;
        foreach (var unit in text) code = MixHash(code ^ unit);
        return (long)code;
    }

    private static string FormatGroupMembers(IEnumerable<GroupMember> members) =>
        string.Join(' ', members.Select(member => $"{member.Node}.{member.Session}"));
}

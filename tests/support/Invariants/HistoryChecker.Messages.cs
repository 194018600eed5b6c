using Membership.Totem;

namespace Membership.Invariants;

/// <summary>Checks the invariants that a message delivery can violate: I1 to I6, I17 to I22, I26 and I27.</summary>
public sealed partial class HistoryChecker
{
    /// <summary>Records and checks the delivery of a message to the application.</summary>
    public void RecordDelivery(int incarnation, long at, in Delivery delivery, ulong hash, int size)
    {
        var node = _incarnations[incarnation];
        var sender = GetOrAddIncarnation(new ViewMember(delivery.Sender, delivery.SenderIncarnation));
        var message = GetOrAddMessage(sender, delivery.Counter);
        DeliveryCount++;
        node.Events.Add(new HistoryEvent(HistoryEventKind.Deliver, at, message.GraphIndex));

        if (!CheckIntegrity(node, message, delivery, hash, size) || !CheckDeliveryView(node, message, delivery)) return;
        if (!CheckLogPosition(node, message, delivery)) return;
        message.DeliveredBy.Add(node.IndexInFrame);
        RecordDeliveryView(node, message);
        var before = _violations.Count;
        AdvancePosition(node, message);
        if (_violations.Count == before) CheckFifo(node, message);
        if (delivery.Level == DeliveryLevel.Safe && !node.View!.Id.IsTransitional) CheckSafeIsInstalled(node, message);
    }

    private bool CheckIntegrity(IncarnationRecord node, MessageRecord message, in Delivery delivery, ulong hash, int size)
    {
        if (!message.IsSent && (message.Sender.RecordsSends || options.AllIncarnationsObserved))
            return ReportDeliveryViolation("I1", $"{node} delivered {message}, which was never sent", message);
        if (message.DeliveredBy.Contains(node.IndexInFrame))
            return ReportDeliveryViolation("I2", $"{node} delivered {message} twice", message);
        if (message.IsSent && (message.Hash != hash || message.Size != size || message.Level != delivery.Level))
        {
            return ReportDeliveryViolation(
                "I5",
                $"{node} delivered {message} with {size} bytes, hash {hash:x16}, level {delivery.Level}, "
                + $"but it was sent with {message.Size} bytes, hash " +
                    $"{message.Hash:x16}, level {message.Level}", message);
        }
        if (message.IsSent) return true;

        // The sender's sends are not recorded, so the first delivery defines the message's content.
        (message.IsSent, message.Hash, message.Size, message.Level) = (true, hash, size, delivery.Level);
        return true;
    }

    private bool CheckDeliveryView(IncarnationRecord node, MessageRecord message, in Delivery delivery)
    {
        if (node.View is null || node.Epoch is not { } epoch)
            return ReportDeliveryViolation("I9", $"{node} delivered {message} before its first view", message);
        if (epoch.Ring.Id != delivery.Ring)
            return ReportDeliveryViolation("I3", $"{node} delivered {message}, ordered by ring {delivery.Ring}, in {node.View}", message);
        if (message.IsFailed) return ReportDeliveryViolation("I24", $"{node} delivered {message}, which its sender had withdrawn", message);
        if (message.Ring is { } ring && ring != epoch.Ring)
            return ReportDeliveryViolation(
                "I4",
                $"{node} delivered {message} as ordered by ring {delivery.Ring}, but another node delivered it as ordered by ring "
                + $"{ring.Id}",
                message);
        if (!epoch.Ring.RegularView!.MemberSet.Contains(message.Sender.IndexInFrame))
            return ReportDeliveryViolation(
                "I6", $"{node} delivered {message} in {node.View}, but the sender is not a member of that ring", message);
        if (message.Ring is null && message.Sender.IsObserved && !WasSenderInRing(message, epoch.Ring))
            return ReportDeliveryViolation(
                "I4",
                $"{node} delivered {message} in ring {delivery.Ring}, but the sender was not in that ring at or after the time of sending",
                message);
        return true;
    }

    private static bool WasSenderInRing(MessageRecord message, RingRecord ring)
    {
        if (message.Sender.EpochOf(ring) is not { } epoch) return message.Sender.JoinsLate;
        return message.Sender.Epochs.IndexOf(epoch) + 1 >= message.SenderViewCountAtSend;
    }

    /// <summary>
    /// Inserts a message into its ring's total order on first delivery. On later deliveries, checks that its log position is the same.
    /// </summary>
    private bool CheckLogPosition(IncarnationRecord node, MessageRecord message, in Delivery delivery)
    {
        var ring = node.Epoch!.Ring;
        if (message.Ring is not null)
        {
            return message.CompareOrder(delivery.Seq.Value, delivery.Index) == 0 ||
                ReportDeliveryViolation(
                    "I17", $"{node} delivered {message} at a different position, seq {delivery.Seq}.{delivery.Index}", message);
        }
        var position = ring.OrderedMessages.Count;
        if (position > 0 && ring.OrderedMessages[^1].CompareOrder(delivery.Seq.Value, delivery.Index) >= 0)
            position = ring.FindPositionAtOrAfter(delivery.Seq.Value, delivery.Index);
        if (position < ring.OrderedMessages.Count && ring.OrderedMessages[position].CompareOrder(delivery.Seq.Value, delivery.Index) == 0)
            return ReportDeliveryViolation(
                "I17",
                $"{node} delivered {message} at seq {delivery.Seq}.{delivery.Index}, "
                + $"which is the position of {ring.OrderedMessages[position]}",
                message);

        (message.Ring, message.Seq, message.IndexInFrame) = (ring, delivery.Seq.Value, delivery.Index);
        ring.OrderedMessages.Insert(position, message);
        if (position < ring.OrderedMessages.Count - 1) HandleLateInsertion(ring, message, position, node);
        if (message.PredecessorRing == ring && message.CompareOrder(message.PredecessorSeq, message.PredecessorIndex) <= 0)
        {
            ReportViolation(
                "I21",
                $"{message} was sent after its sender had delivered seq {message.PredecessorSeq}.{message.PredecessorIndex}, "
                + $"but is ordered before that message",
                DescribeDeliveries(message));
        }
        if (message.Sender.EpochOf(ring) is { IsClosed: true, IsPartial: false } own && message.Sender != node)
        {
            ReportViolation("I22", $"{own.Owner} left ring {ring.Id} without delivering its own {message}", DescribeDeliveries(message));
        }
        return true;
    }

    /// <summary>
    /// Handles a message whose first delivery is at a position that other nodes have already passed, which shows that they skipped it.
    /// </summary>
    private void HandleLateInsertion(RingRecord ring, MessageRecord message, int position, IncarnationRecord node)
    {
        foreach (var epoch in ring.Epochs)
        {
            if (epoch.Position <= position || (epoch.IsPartial && epoch.RegularViewEndPosition == 0)) continue;
            epoch.Position++;
            if (epoch.FirstSkippedPosition > position) epoch.FirstSkippedPosition++;
            var passedInRegular = position < epoch.RegularViewEndPosition;
            if (passedInRegular) epoch.RegularViewEndPosition++;
            if (epoch.Owner == node) continue;
            RecordSkippedMessage(epoch, message, position, passedInRegular);
            if (passedInRegular) continue;
            for (var later = position + 1; later < epoch.Position; later++)
            {
                if (ring.OrderedMessages[later].DeliveredBy.Contains(epoch.Owner.IndexInFrame))
                    CheckDeliveryAfterGap(epoch, ring.OrderedMessages[later], later);
            }
        }
    }

    private static void RecordDeliveryView(IncarnationRecord node, MessageRecord message)
    {
        if (!node.View!.Id.IsTransitional) message.DeliveredInRegularView = true;
        else if (message.TransitionalDeliveryViews is null) message.TransitionalDeliveryViews = [node.View];
        else if (!message.TransitionalDeliveryViews.Contains(node.View)) message.TransitionalDeliveryViews.Add(node.View);
    }

    private void AdvancePosition(IncarnationRecord node, MessageRecord message)
    {
        var epoch = node.Epoch!;
        var order = epoch.Ring.OrderedMessages;
        var position = epoch.Position >= 0 && epoch.Position < order.Count && ReferenceEquals(order[epoch.Position], message)
            ? epoch.Position
            : epoch.Ring.FindPositionAtOrAfter(message.Seq, message.IndexInFrame);
        var inRegular = !node.View!.Id.IsTransitional;
        if (epoch.Position > position)
        {
            ReportViolation("I17", $"{node} delivered {message} after {order[epoch.Position - 1]}", DescribeDeliveries(message));
            return;
        }
        for (var skipped = Math.Max(epoch.Position, epoch.Position < 0 ? position : 0); skipped < position; skipped++)
        {
            RecordSkippedMessage(epoch, order[skipped], skipped, inRegular);
        }
        epoch.Position = position + 1;
        if (inRegular) epoch.RegularViewEndPosition = position + 1;
        else CheckDeliveryAfterGap(epoch, message, position);
        epoch.Count++;
        epoch.DeliveryHash = MixHash(epoch.DeliveryHash ^ ((ulong)message.GraphIndex + 1));
    }

    private void RecordSkippedMessage(RingMembershipPeriod epoch, MessageRecord skipped, int position, bool inRegular)
    {
        if (inRegular)
        {
            var invariant = skipped.Level == DeliveryLevel.Safe ? "I27" : "I18";
            ReportViolation(
                invariant, $"{epoch.Owner} skipped {skipped} in the regular view of ring {epoch.Ring.Id}", DescribeDeliveries(skipped));
            return;
        }
        if (epoch.FirstSkippedPosition < 0 || position < epoch.FirstSkippedPosition) epoch.FirstSkippedPosition = position;
        if (epoch.TransitionalView is { } view && view.MemberSet.Contains(skipped.Sender.IndexInFrame))
            ReportViolation(
                "I19", $"{epoch.Owner} skipped {skipped} in {view}, although the sender is a member of that view",
                DescribeDeliveries(skipped));
    }

    /// <summary>
    /// Checks that after a gap a node delivers only messages from members of the transitional view, or from nodes that took part in a
    /// failed recovery with one of those members (I28).
    /// </summary>
    private void CheckDeliveryAfterGap(RingMembershipPeriod epoch, MessageRecord message, int position)
    {
        if (epoch.FirstSkippedPosition < 0 || position < epoch.FirstSkippedPosition || epoch.TransitionalView is not { } view) return;
        if (!options.RecoveriesRecorded || view.MemberSet.Contains(message.Sender.IndexInFrame)) return;
        // Members of one transitional view deliver the same messages (I23).
        if (epoch.Ring.Epochs.Exists(
            other => view.MemberSet.Contains(other.Owner.IndexInFrame) && other.RecoveryPeers.Contains(message.Sender.Name.Node)))
            return;
        ReportViolation(
            "I19", $"{epoch.Owner} delivered {message} in {view} after a gap, although the sender is not a member of that view",
            DescribeDeliveries(message), DescribeDeliveries(epoch.Ring.OrderedMessages[epoch.FirstSkippedPosition]));
    }

    /// <summary>
    /// Checks I20 (FIFO order): a sender's counters increase, and no sent message is missing while sender and receiver remain in the same
    /// view.
    /// </summary>
    private void CheckFifo(IncarnationRecord node, MessageRecord message)
    {
        var sender = message.Sender;
        while (node.FifoStateBySender.Count <= sender.IndexInFrame) node.FifoStateBySender.Add(default);
        var (last, together) = node.FifoStateBySender[sender.IndexInFrame];
        node.FifoStateBySender[sender.IndexInFrame] = (message.Counter, node.View!.MemberSet.Contains(sender.IndexInFrame));
        if (message.Counter < last)
        {
            ReportViolation("I20", $"{node} delivered {message} after message {last} from the same sender", DescribeDeliveries(message));
            return;
        }
        if (!together || last == 0 || !node.View!.MemberSet.Contains(sender.IndexInFrame)) return;
        for (var missing = last + 1; missing < message.Counter; missing++)
        {
            if (sender.SentMessages.GetValueOrDefault(missing) is { IsSent: true, IsFailed: false } hole)
            {
                ReportViolation(
                    "I20", $"{node} delivered {message} without first delivering {hole} from the same sender", DescribeDeliveries(message),
                    DescribeDeliveries(hole));
                return;
            }
        }
    }

    private void CheckSafeIsInstalled(IncarnationRecord node, MessageRecord message)
    {
        var ring = message.Ring!;
        if (ring.IsInstalledByAll) return;
        foreach (var member in ring.RegularView!.Members)
        {
            var incarnation = GetOrAddIncarnation(member);
            if (incarnation.IsObserved && !incarnation.HasInstalled(ring))
            {
                ReportViolation(
                    "I26", $"{node} delivered safe {message} in {ring.RegularView}, which {incarnation} had not installed",
                    DescribeDeliveries(message));
                return;
            }
        }
        ring.IsInstalledByAll = true;
    }

    private bool ReportDeliveryViolation(string id, string description, MessageRecord message)
    {
        ReportViolation(id, description, DescribeDeliveries(message));
        return false;
    }

    private static ulong MixHash(ulong value)
    {
        value *= 0x9E3779B97F4A7C15;
        return value ^ (value >> 29);
    }
}

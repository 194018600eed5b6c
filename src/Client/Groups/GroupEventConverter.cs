using Membership.V1;

namespace Membership.Client;

/// <summary>Converts the daemon's group events to <see cref="GroupUpdate"/> objects.</summary>
internal static class GroupEventConverter
{
    /// <param name="groupEvent">A membership event.</param>
    /// <param name="self">This client's member identity, or the default value for a watch.</param>
    public static GroupUpdate.MembersChanged ToMembersChanged(GroupEvent groupEvent, Member self)
    {
        var membership = groupEvent.Membership;
        return new GroupUpdate.MembersChanged(
            Member.From(membership.Members),
            Member.From(membership.Joined),
            Member.From(membership.Left),
            membership.Reason,
            self,
            membership.View?.Id ?? "",
            membership.View?.Number ?? 0,
            membership.Change)
        { StreamPosition = groupEvent.Position };
    }

    /// <param name="groupEvent">A message event.</param>
    /// <param name="ringId">The id of the ring that ordered the message.</param>
    /// <param name="sha256">The hash sent instead of the payload, or empty if the payload is included.</param>
    public static GroupUpdate.Message ToMessage(GroupEvent groupEvent, string ringId, ReadOnlyMemory<byte> sha256 = default)
    {
        var message = groupEvent.Message;
        return new GroupUpdate.Message(
            Member.From(message.Sender), message.Payload.Memory, new OrderPosition(ringId, message.Seq, message.Index),
            message.Level, message.Counter, message.ViewNumber, groupEvent.TNs)
        {
            StreamPosition = groupEvent.Position,
            Size = sha256.IsEmpty ? (uint)message.Payload.Length : message.Size,
            Sha256 = sha256,
            TraceParent = message.Traceparent.Length > 0 ? message.Traceparent : null,
        };
    }
}

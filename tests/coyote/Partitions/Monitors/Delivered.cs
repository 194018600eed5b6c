using Membership.Cpg;

namespace Membership.Partitions.Monitors;

/// <summary>A group message. Each sender numbers its messages from 1, and a restarted node has a new member.</summary>
internal readonly record struct Message(GroupMember Sender, int Number)
{
    public override string ToString() => $"message {Number} of n{Sender.Node}";
}

/// <summary>A member received a message while the group had these members.</summary>
internal sealed class Delivered(GroupMember receiver, Message message, IReadOnlyList<GroupMember> members) : Monitor.Event
{
    public GroupMember Receiver => receiver;

    public Message Message => message;

    public IReadOnlyList<GroupMember> Members => members;
}

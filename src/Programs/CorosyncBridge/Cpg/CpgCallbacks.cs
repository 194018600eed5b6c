using Membership.Corosync.Cluster;
using Membership.Corosync.Ipc;
using Membership.V1;

namespace Membership.Corosync.Cpg;

/// <summary>The position of a fragment in a message that exceeds libcpg's buffer.</summary>
internal enum CpgFragment { First = 1, Middle, Last }

/// <summary>Converts the daemon's group events into the events behind libcpg's callbacks.</summary>
/// <param name="knownRing">The sequence number of the ring at the time of the connection, which is no change to the client.</param>
internal sealed class CpgCallbacks(IpcConnection connection, ulong knownRing)
{
    /// <summary>The size of libcpg's member arrays. The library would write beyond them.</summary>
    public const int MembersMax = 128;

    private const int MembersEvent = 4, MessageEvent = 5, RingEvent = 13, FragmentEvent = 17;

    /// <summary>The value of <c>cpg_max_atomic_msgsize_get</c>.</summary>
    private const int FragmentBytes = (1 << 20) - 1024;

    private readonly IpcMessage _message = new(MessageEvent);
    private ulong _knownRing = knownRing;

    private enum CpgReason { Undefined, Join, Leave, NodeDown, NodeUp, ProcessDown }

    /// <summary>Appends a list of <c>cpg_address</c> in corosync's order.</summary>
    public static IpcMessage AppendMembers(IpcMessage message, IEnumerable<GroupMember> members, GroupReason reason = default)
    {
        var code = reason switch
        {
            GroupReason.Join => CpgReason.Join,
            GroupReason.Leave => CpgReason.Leave,
            GroupReason.NodeDown => CpgReason.NodeDown,
            GroupReason.NodeUp => CpgReason.NodeUp,
            GroupReason.ProcessDown => CpgReason.ProcessDown,
            _ => CpgReason.Undefined,
        };
        foreach (var member in members.OrderBy(static member => (member.Node, member.Pid)))
            message.Field(member.Node).Field(member.Pid).Field(code);
        return message.Align();
    }

    /// <summary>Makes the next <see cref="SendRing"/> report the ring even if it has not changed.</summary>
    public void ForgetRing() => _knownRing = 0;

    public void SendRing(CorosyncRing ring)
    {
        if (ring.Sequence <= _knownRing) return;
        connection.Backlog.Ring = _knownRing = ring.Sequence;
        connection.SendEvent(ring.AppendTo(_message.Restart(RingEvent)).Nodes(ring.Members));
    }

    public void SendMembers(CpgName group, GroupMembership change)
    {
        if (change.Members.Count > MembersMax)
        {
            connection.Disconnect($"the group {group.Group} has more than the {MembersMax} members that libcpg supports");
            return;
        }

        connection.Backlog.Ring = change.View.Number;
        group.AppendTo(_message.Restart(MembersEvent)).Field(change.Members.Count).Field(change.Joined.Count).Field(change.Left.Count);
        AppendMembers(_message, change.Members);
        AppendMembers(_message, change.Left, change.Reason);
        connection.SendEvent(AppendMembers(_message, change.Joined, change.Reason));
    }

    public void SendMessages(CpgName group, GroupMessage run)
    {
        SendMessage(group, run.Sender, run.Payload.Span);
        for (var index = 0; index < run.Following.Count; index++) SendMessage(group, run.Sender, run.Following[index].Span);
    }

    private void SendMessage(CpgName group, GroupMember sender, ReadOnlySpan<byte> payload)
    {
        if (payload.Length <= FragmentBytes)
        {
            connection.SendEvent(group.AppendTo(_message.Restart(MessageEvent))
                .Field(payload.Length).Field(sender.Node).Field(sender.Pid).Align().Bytes(payload));
            return;
        }

        for (var start = 0; start < payload.Length; start += FragmentBytes)
        {
            var end = Math.Min(start + FragmentBytes, payload.Length);
            var position = start == 0 ? CpgFragment.First : end == payload.Length ? CpgFragment.Last : CpgFragment.Middle;
            connection.SendEvent(group.AppendTo(_message.Restart(FragmentEvent)).Field(payload.Length).Field(end - start)
                .Field(sender.Node).Field(sender.Pid).Field(position).Align().Bytes(payload[start..end]));
        }
    }
}

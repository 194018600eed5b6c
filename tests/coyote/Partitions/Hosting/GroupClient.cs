using Membership.Cpg;
using Membership.Partitions.Actors;
using Membership.Partitions.Monitors;
using Membership.Totem;

namespace Membership.Partitions.Hosting;

/// <summary>A member of the process group. It sends numbered messages, and reports everything that it receives to the monitors.</summary>
internal sealed class GroupClient(NodeActor host, NodeDriver daemon)
{
    private const string Group = "group";

    /// <summary>Two messages do not fit into one datagram, so the network can lose a part of a burst.</summary>
    private const int MessageBytes = 700;

    private readonly GroupMember _self = new(Topology.IdOf(host.Host), Pid: daemon.Incarnation, Session: 1);
    private readonly HashSet<GroupMember> _heard = [];
    private IReadOnlyList<GroupMember> _members = [];
    private uint _slot;
    private int _sentCount;

    /// <summary>The number of members from which a message has arrived since the group last changed.</summary>
    public int HeardCount => _heard.Count;

    public void Join()
    {
        daemon.Node.WatchGroup(Group);   // the monitors compare whole views, also the part before this member's join
        _slot = daemon.Node.JoinGroup(host.Now, _self.Session, _self.Pid, Group, daemon).Slot;
    }

    public void Step() => Send(_heard.Contains(_self) ? host.Choose(0, 0, 0, 0, 0, 0, 1, 3) : 1);

    public void SendBurst() => Send(host.Choose(0, 1, 3));

    public void OnView(ViewId view) =>
        host.Notify<VirtualSynchronyMonitor>(new VirtualSynchronyMonitor.ViewInstalled(_self, view, _members));

    public void OnChange(GroupChange change)
    {
        _members = change.Members;
        _heard.Clear();
        foreach (var member in change.Left) host.Notify<AgreedOrderMonitor>(new AgreedOrderMonitor.MemberLeft(_self, member));
    }

    public void OnMessage(GroupMember sender, ReadOnlySpan<byte> payload)
    {
        _heard.Add(sender);
        var delivered = new Delivered(_self, new Message(sender, BitConverter.ToInt32(payload)), _members);
        host.Notify<AgreedOrderMonitor>(delivered);
        host.Notify<VirtualSynchronyMonitor>(delivered);
    }

    private void Send(int count)
    {
        if (count == 0 || !_members.Contains(_self)) return;
        var (payload, level) = (new byte[MessageBytes], host.Choose(DeliveryLevel.Agreed, DeliveryLevel.Safe));
        for (var i = 0; i < count; i++)
        {
            BitConverter.GetBytes(_sentCount + 1).CopyTo(payload, 0);
            if (daemon.Node.SendToGroup(host.Now, _slot, payload, level, daemon).Status == GroupRequestStatus.Accepted) _sentCount++;
        }

        daemon.Node.OnSubmitted(host.Now, daemon);
    }
}

using Membership.Corosync.Cluster;
using Membership.Corosync.Hosting;
using Membership.Corosync.Ipc;

namespace Membership.Corosync.Cpg;

/// <summary>Owns all memberships of this node, which can outlive their connections, and applies flow control to the senders.</summary>
internal sealed class CpgService(EventLoop loop, IpcServer server, ClusterMonitor cluster)
{
    /// <summary>Senders get CS_ERR_TRY_AGAIN while any membership has more bytes waiting. libqb can only pause a whole service.</summary>
    private const int WaitingBytesMax = 1 << 20;

    private readonly List<CpgMembership> _memberships = [];

    public void Listen()
    {
        var listener = server.Listen("cpg", connection => new CpgHandler(connection, this, cluster));
        loop.BeforeWait += () =>
        {
            foreach (var membership in _memberships) membership.Flush();
            _memberships.RemoveAll(static membership => membership.Phase == CpgPhase.Ended);
            listener.IsPaused = _memberships.Exists(static membership => membership.WaitingBytes > WaitingBytesMax);
        };
    }

    /// <summary>Returns a process's membership in a group. To libcpg a member is a node and a pid, so there is at most one.</summary>
    public CpgMembership? Find(CpgName name, uint pid) =>
        _memberships.Find(each => each.Pid == pid && each.Name.Group == name.Group && each.Phase != CpgPhase.Ended);

    public CpgMembership Add(CpgName name, uint pid, IpcConnection connection, CpgCallbacks callbacks)
    {
        _memberships.Add(new CpgMembership(name, pid, connection, callbacks, loop));
        return _memberships[^1];
    }
}

using Membership.Failover;
using Membership.KeeperContract;

namespace Membership.Virtual;

/// <content>Connects the daemon to the host's copy of a replicated database.</content>
public sealed partial class SimulatedHost
{
    private readonly Queue<CopyStatus> _copyStatuses = new();
    private int _copyStatusSession;

    internal VirtualCopy? Copy { get; set; }

    /// <summary>The number of the connection on which the keeper has sent its inventory to the running daemon, or null.</summary>
    internal int? AnsweredKeeperSession => IsRunning && _respondedKeeperSession == _keeperSession ? _keeperSession : null;

    /// <summary>Delivers the statuses of one connection in order, also to a daemon that was paused.</summary>
    internal void DeliverCopyStatus(int session, CopyStatus status)
    {
        if (session != _copyStatusSession) _copyStatuses.Clear();
        _copyStatusSession = session;
        _copyStatuses.Enqueue(status);
        DeliverToNode(DaemonGeneration, node =>
        {
            if (session == _keeperSession) node.OnCopyStatus(LocalTime, _copyStatuses.Dequeue(), this);
        });
    }

    private void OrderCopy(KeeperCommand.OrderCopy order)
    {
        var session = _keeperSession;
        if (IsKeeperConnected)
            Keeper.HandleCopyCommand(() => { if (session == _keeperSession) Copy?.OnOrder(order); });
    }
}

using Membership.Daemon.Resources.Consumers;
using Membership.Failover;
using Membership.KeeperContract;

namespace Membership.Daemon.Keeper;

/// <summary>Binds each command of the node to the lease, and passes it to whatever executes it. Used only on the ring thread.</summary>
internal sealed class KeeperLink(KeeperLease lease, KeeperCommandQueue queue, FenceTaskQueue fenceTasks) : IKeeperLink
{
    private ulong _lastAnnouncedEra;

    /// <summary>Receives the commands for resources of type consumer. If null, those go to the keeper, which rejects them.</summary>
    /// <remarks>Any thread may read it.</remarks>
    public ConsumerResourceRunner? Consumers { get; set; }

    /// <summary>Numbers the scans of the connected keeper; null while there is none.</summary>
    public KeeperScanClient? Scans { get; private set; }

    public void Send(KeeperCommand command)
    {
        switch (lease.Bind(command))
        {
            case KeeperCommand.FenceOrder order: fenceTasks.Enqueue(order); break;
            case KeeperCommand.Scan scan: Scans?.Request(scan); break;
            case KeeperCommand.AddScanTarget when Scans is null: break;   // its scan is dropped too
            case var other when Consumers?.TryHandleCommand(other) != true: queue.Enqueue(other); break;
            default: break;
        }
    }

    public void KeeperKnown()
    {
        if (lease.TryBeginExtending()) Consumers?.AdoptRecoveredResources();
    }

    /// <summary>Enables probes through a newly connected keeper.</summary>
    public KeeperScanClient OnConnected() => Scans = new KeeperScanClient(queue.Enqueue);

    /// <summary>Forgets the connection's probe in flight. Called before the command queue is replaced.</summary>
    public void OnLost() => Scans = null;

    /// <summary>
    /// Asks the keeper to announce this node's virtual IPs once in each new era. Called after the commands that follow from the state.
    /// </summary>
    /// <remarks>
    /// A node that was outside the previous view may have announced the same addresses, so network clients may still be sending to that
    /// node.
    /// </remarks>
    public void AnnounceAddressesIfNewEra(FailoverState state)
    {
        if (!lease.HasPage || !state.IsPrimary || state.Position.Era == _lastAnnouncedEra) return;
        _lastAnnouncedEra = state.Position.Era;
        Send(new KeeperCommand.Announce());
    }
}

using Membership.Links;

namespace Membership.Failover;

/// <summary>The actions that <see cref="FailoverNode"/> requests from its host.</summary>
public interface IFailoverEffects
{
    /// <summary>
    /// Sends a command to the local keeper, after <see cref="KeeperCommand.BindToLease"/>. The responses go to
    /// <see cref="FailoverNode.OnKeeperEvent"/>.
    /// </summary>
    void SendToKeeper(KeeperCommand command);

    /// <summary>Asks the ring to admit a flapping node, because its absence is about to cause fencing or a promotion.</summary>
    void EndHoldDown(NodeId node);

    /// <summary>Gives the keeper an order for a local copy. The result goes to <see cref="FailoverNode.OnCopyStatus"/>.</summary>
    /// <param name="name">The name of the resource, without the node.</param>
    /// <param name="startNumber">The start of the copy.</param>
    /// <param name="number">The number of the order, which increases within one start.</param>
    /// <param name="order">The order.</param>
    void OrderCopy(string name, ulong startNumber, ulong number, CopyOrder order);

    /// <summary>Tells the keeper to run a probe. The result goes to <see cref="FailoverNode.OnActivityProbeResult"/>.</summary>
    void RunActivityProbe(ActivityProbe probe);

    /// <summary>
    /// Reports that all members know what the keeper holds, so its lease may be renewed from now on. Until then, the lease that an earlier
    /// daemon run gave it is left to expire. Precedes the first command to the keeper, and may be repeated.
    /// </summary>
    void KeeperKnown();

    /// <summary>Reports that this node is about to announce its clean departure. No lease of any table may be renewed afterwards.</summary>
    void StopRenewingLeases();

    /// <summary>Submits an operation on the resource table for total ordering.</summary>
    void SubmitOperation(ReadOnlySpan<byte> operation);

    /// <summary>Tells the keeper to operate a node's fence devices. The result goes to <see cref="FailoverNode.OnFenceResult"/>.</summary>
    void RunFenceOrder(FenceOrder order);

    /// <summary>Reports that the operator command with this number has taken effect and survives a restart of all nodes.</summary>
    void OperationDone(ulong number);

    /// <summary>Reports a change in the resources or in what is known about them.</summary>
    void ResourcesChanged(FailoverState state);
}

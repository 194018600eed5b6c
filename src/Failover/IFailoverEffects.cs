using Membership.Links;

namespace Membership.Failover;

/// <summary>The actions that <see cref="FailoverNode"/> requests from its host.</summary>
public interface IFailoverEffects
{
    /// <summary>
    /// Tells the keeper to start a resource. The result goes to <see cref="FailoverNode.OnStarted"/> or <see cref="FailoverNode.OnEnded"/>.
    /// </summary>
    void StartResource(ResourceSpec spec, ulong startNumber, StartOptions options);

    /// <summary>Tells the keeper to stop a resource.</summary>
    /// <param name="name">The resource name.</param>
    /// <param name="startNumber">The number with which the resource was started.</param>
    /// <param name="within">The current stop timeout, or null to use the timeout from the start.</param>
    void StopResource(string name, ulong startNumber, TimeSpan? within);

    /// <summary>Tells the keeper whether a resource is on hold. During a hold it reports failed checks but does not act on them.</summary>
    /// <param name="name">The resource name.</param>
    /// <param name="startNumber">The number with which the resource was started.</param>
    /// <param name="isOnHold">Whether the hold begins or ends.</param>
    /// <param name="active">The resource in the active configuration, which may have changed during the hold; null if it has none.</param>
    void SetResourceHold(string name, ulong startNumber, bool isOnHold, ResourceSpec? active)
    {
    }

    /// <summary>Tells the keeper to end a run without stopping anything. The result goes to <see cref="FailoverNode.OnEnded"/>.</summary>
    void AbandonResource(string name, ulong startNumber)
    {
    }

    /// <summary>Sets what the keeper does when the lease expires. It answers through <see cref="RideThrough.OnPolicySet"/>.</summary>
    void SetLapsePolicy(string name, ulong startNumber, LapsePolicy policy)
    {
    }

    /// <summary>Confirms a suspended resource's grant. If the lease expires before it arrives, the keeper repeats its report.</summary>
    void ResumeResource(string name, ulong startNumber)
    {
    }

    /// <summary>Asks the ring to admit a flapping node, because its absence is about to cause fencing or a promotion.</summary>
    void EndHoldDown(NodeId node)
    {
    }

    /// <summary>Gives the keeper an order for a local copy. The result goes to <see cref="FailoverNode.OnCopyStatus"/>.</summary>
    /// <param name="name">The name of the resource, without the node.</param>
    /// <param name="startNumber">The start of the copy.</param>
    /// <param name="number">The number of the order, which increases within one start.</param>
    /// <param name="order">The order.</param>
    void OrderCopy(string name, ulong startNumber, ulong number, CopyOrder order)
    {
    }

    /// <summary>Answers a <see cref="DurableAttributeRequest"/> with the attribute's durable value, or null if it has none.</summary>
    void AnswerAttributeRequest(ulong number, string? value)
    {
    }

    /// <summary>Tells the keeper to run a probe. The result goes to <see cref="FailoverNode.OnActivityProbeResult"/>.</summary>
    void RunActivityProbe(ActivityProbe probe)
    {
    }

    /// <summary>
    /// Reports that all members know what the keeper holds, so its lease may be renewed from now on. Until then, the lease that an earlier
    /// daemon run gave it is left to expire. Precedes the first command to the keeper, and may be repeated.
    /// </summary>
    void KeeperKnown()
    {
    }

    /// <summary>Reports that this node is about to announce its clean departure. No lease of any table may be renewed afterwards.</summary>
    void StopRenewingLeases()
    {
    }

    /// <summary>Submits an operation on the resource table for total ordering.</summary>
    void SubmitOperation(ReadOnlySpan<byte> operation);

    /// <summary>Tells the keeper to operate a node's fence devices. The result goes to <see cref="FailoverNode.OnFenceResult"/>.</summary>
    void RunFenceOrder(FenceOrder order)
    {
    }

    /// <summary>Reports that the operator command with this number has taken effect and survives a restart of all nodes.</summary>
    void OperationDone(ulong number);

    /// <summary>Reports a change in the resources or in what is known about them.</summary>
    void ResourcesChanged(FailoverState state);
}

using Membership.Links;

namespace Membership.Failover;

/// <summary>The actions that <see cref="FailoverNode"/> requests from its host.</summary>
public interface IFailoverEffects
{
    IKeeperLink Keeper { get; }

    /// <summary>Asks the ring to admit a flapping node, because its absence is about to cause fencing or a promotion.</summary>
    void EndHoldDown(NodeId node);

    /// <summary>Reports that this node is about to announce its clean departure. No lease of any table may be renewed afterwards.</summary>
    void StopRenewingLeases();

    /// <summary>Submits an operation on the resource table for total ordering.</summary>
    void SubmitOperation(ReadOnlySpan<byte> operation);

    /// <summary>Reports that the operator command with this number has taken effect and survives a restart of all nodes.</summary>
    void OperationDone(ulong number);

    /// <summary>Reports a change in the resources or in what is known about them.</summary>
    void ResourcesChanged(FailoverState state);
}

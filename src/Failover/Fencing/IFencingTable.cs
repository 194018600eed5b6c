using Membership.Links;

namespace Membership.Failover.Fencing;

/// <summary>The action that the cluster needs from a node's fence devices.</summary>
internal enum FencingNeed : byte
{
    Nothing,

    /// <summary>The power status. Something is waiting for the node, but does not justify powering it off.</summary>
    Status,

    /// <summary>That the node is powered off.</summary>
    Off,

    /// <summary>That the node is powered on again.</summary>
    On,
}

/// <summary>The fencing decisions of the resource table, which each member carries out with its own fence devices.</summary>
internal interface IFencingTable
{
    FencingRecords Records { get; }

    FencingNeed GetNeed(NodeId node);

    /// <summary>Returns the members that can operate a node's fence devices, in the order in which they act.</summary>
    IEnumerable<(NodeId Member, FenceCapability Capability)> GetExecutors(NodeId node);

    /// <summary>Returns true if something could start once this absent node is known to be off.</summary>
    bool IsAwaited(NodeId node);

    /// <summary>Returns true if a client's request justifies fencing the node. Before protocol version 4 there are no requests.</summary>
    bool IsRequested(NodeId node) => false;

    /// <summary>Returns true if the node must be powered off and an operation on it may be decided now.</summary>
    bool CanFence(NodeId node);

    /// <summary>Returns true if the reason for an operation still holds.</summary>
    bool IsStillNeeded(FenceOperation operation);

    /// <summary>Returns which of the three fencing turns of a partitioned pair belongs to <paramref name="self"/>.</summary>
    int GetTurnOfPair(NodeId self, NodeId other);

    /// <summary>
    /// Returns the time after which an absent node's watchdog has reset it, or null if that is no proof or is not needed.
    /// </summary>
    TimeSpan? GetWatchdogWait(NodeId node);
}

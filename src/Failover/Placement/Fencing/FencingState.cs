using Membership.Links;

namespace Membership.Failover.Fencing;

/// <summary>The fencing part of the resource table: the replicated records, and what the members have reported in this view.</summary>
internal sealed class FencingState(FencingRecords records)
{
    public FencingRecords Records => records;

    /// <summary>The nodes whose fence devices each member can operate.</summary>
    public SortedDictionary<NodeId, IReadOnlyList<FenceCapability>> Capabilities { get; private init; } = [];

    /// <summary>The members on which a client has waited a long time for a lock.</summary>
    public SortedSet<NodeId> LockWaiters { get; private init; } = [];

    /// <summary>The requests of the clients, for the members that have any.</summary>
    public SortedDictionary<NodeId, IReadOnlyList<FencingRequest>> Requests { get; private init; } = [];

    /// <summary>The members that get no more resources, because they are about to be fenced.</summary>
    public SortedSet<NodeId> Evacuating { get; private init; } = [];

    public FencingState Copy() => new(records.Copy())
    {
        Capabilities = new(Capabilities),
        LockWaiters = [.. LockWaiters],
        Requests = new(Requests),
        Evacuating = [.. Evacuating],
    };
}

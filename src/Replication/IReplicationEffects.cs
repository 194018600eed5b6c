using Membership.Links;
using Membership.Totem;

namespace Membership.Replication;

/// <summary>What the replicated tables ask of their surroundings; executed in order.</summary>
public interface IReplicationEffects
{
    /// <summary>Order this message <em>safe</em>. Always taken; lost only with this node, or when a view ends before the ring had it.</summary>
    void SubmitSafe(ReadOnlySpan<byte> payload, WhoWaits whoWaits = WhoWaits.Anybody);

    /// <summary>Make this durable, then feed <see cref="ReplicationNode.OnPersisted"/>; give the newest one to the next start.</summary>
    void Persist(TableRecord record);

    /// <summary>The operation that <see cref="ReplicationNode.Submit"/> numbered so is in the tables, not later than at this place, and on this node's disk.</summary>
    void OperationDone(ulong number, Place place);

    /// <summary>The tables go on in this era. Later ones are higher, also after all nodes have stopped, if the ring's sequence is no lower from here on.</summary>
    void EraBegan(ulong era);

    /// <summary>This node may hold what it has until an instant, or longer. Called for each token; must cost nothing.</summary>
    void LeaseRenewed(Instant until);

    /// <summary>A member had another state at a place where it should be the same: a defect, told for the log. All go on with one of them.</summary>
    void StateDiffered(NodeId node, Place place);
}

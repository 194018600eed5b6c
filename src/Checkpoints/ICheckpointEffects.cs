using Membership.Links;
using Membership.Totem;

namespace Membership.Checkpoints;

/// <summary>The actions that <see cref="CheckpointNode"/> requests. They are executed in order, and none of them re-enters it.</summary>
public interface ICheckpointEffects
{
    /// <summary>Multicasts a message on the quorum service. It is always accepted, but a view change may discard it.</summary>
    void Submit(ReadOnlySpan<byte> payload, DeliveryLevel level);

    /// <summary>Sends a datagram to a member's <see cref="CheckpointNode.OnDatagram"/>. It may be lost or reordered.</summary>
    void SendTo(NodeId member, ReadOnlySpan<byte> payload);

    /// <summary>Persists the table, and then calls <see cref="CheckpointNode.OnPersisted"/>. At most one write is in progress.</summary>
    void Persist(StoredCheckpoints stored);

    /// <summary>Reports an era above the ring's sequence number, which must be raised so that eras keep increasing.</summary>
    void EraBegan(ulong era);
}

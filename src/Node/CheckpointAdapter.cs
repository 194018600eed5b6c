using Membership.Checkpoints;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;

namespace Membership.Node;

/// <summary>Connects the checkpoints to the ring, to quorum, to the resource table and to the host's disk.</summary>
internal sealed class CheckpointAdapter(LayerEffectRouter router, ResourceTableAdapter resources) : ICheckpointFacts, ICheckpointEffects
{
    public QuorumState Quorum => router.ReportedQuorum;

    public LogPosition ResourcePosition => resources.Replication.Position;

    public IReadOnlyCollection<NodeId>? ConfirmedDown =>
        resources.Replication.IsPrimary ? ((IReplicatedTable)resources.Failover).ConfirmedDown : null;

    public void Submit(ReadOnlySpan<byte> payload, DeliveryLevel level) => router.SubmitCheckpointMessage(payload, level);

    public void SendTo(NodeId member, ReadOnlySpan<byte> payload) => router.SendCheckpointDatagram(member, payload);

    public void Persist(StoredCheckpoints stored) => router.PersistCheckpoints(stored);

    public void EraBegan(ulong era) => router.EraBegan(era);
}

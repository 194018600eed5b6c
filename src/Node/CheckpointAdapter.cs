using Membership.Checkpoints;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;

namespace Membership.Node;

/// <summary>Connects the checkpoints to the ring, to quorum, to the resource and lock tables and to the host's disk.</summary>
internal sealed class CheckpointAdapter(LayerEffectRouter router, ResourceTableAdapter resources, LockTableAdapter locks)
    : ICheckpointFacts, ICheckpointEffects
{
    public QuorumState Quorum => router.ReportedQuorum;

    public LogPosition ResourcePosition => resources.Replication.Position;

    public IReadOnlyCollection<NodeId>? ConfirmedDown =>
        resources.Replication.IsPrimary ? ((IReplicatedTable)resources.Failover).ConfirmedDown : null;

    public TokenStanding? FindStanding(string name, ulong token)
    {
        // The default position means that no lock has ever been used.
        if (locks.IsRecovering || (!locks.Locks.HasCurrentTableInPrimaryView && locks.Replication.Position != default)) return null;
        if (locks.Locks.IsHeldWithToken(name, token)) return TokenStanding.HoldsName;
        return locks.Locks.IsAnyHeldWithToken(token)
            || resources.Failover.State.Resources.Any(each => each.Owner is not null && each.StartNumber == token)
                ? TokenStanding.HoldsOther
                : TokenStanding.Unheld;
    }

    public void Submit(ReadOnlySpan<byte> payload, DeliveryLevel level) => router.SubmitCheckpointMessage(payload, level);

    public void SendTo(NodeId member, ReadOnlySpan<byte> payload) => router.SendCheckpointDatagram(member, payload);

    public void Persist(StoredCheckpoints stored) => router.PersistCheckpoints(stored);

    public void EraBegan(ulong era) => router.EraBegan(era);
}

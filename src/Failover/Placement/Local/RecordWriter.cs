using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover.Local;

/// <summary>Proposes the records of one resource, one at a time, and knows whether the table's record is this node's last one.</summary>
internal sealed class RecordWriter(LocalContext context, string name)
{
    private ulong _lastNumber;
    private LogPosition? _ownVersion;

    /// <summary>A proposal has been submitted in this view and has not been applied yet.</summary>
    public bool IsProposing { get; private set; }

    /// <summary>
    /// Returns true if the record is the last one that this daemon has proposed. Otherwise a later proposal of this node may exist in some
    /// other table, or may still be applied, and the wait set must continue to cover it.
    /// </summary>
    public bool IsOwn(InSyncRecord record) => record.Version == _ownVersion;

    public bool IsDurable => context.Table.IsRecordDurable(name, context.Self);

    /// <summary>Proposes a record, unless the members could not make it durable.</summary>
    /// <remarks>The partitions of a pair have no common order, so a record of the one that loses could otherwise look newer.</remarks>
    public void Propose(InSyncRecord record, IFailoverEffects effects)
    {
        if (!context.Table.CanStoreRecord(record)) return;
        (IsProposing, _ownVersion) = (true, null);
        effects.Submit(new Operation.RecordProposed(name, ++_lastNumber, WithWitnessGrant(record)));
    }

    /// <summary>Returns a durable record with the next step towards the cluster's current voters, and with the current grant.</summary>
    public InSyncRecord WithCurrentVoters(InSyncRecord record)
    {
        if (record.Voters.Count > 1) return WithWitnessGrant(record with { Voters = [record.Voters[^1]] });
        var joint = record with { Voters = [record.Voters[0], CurrentVoters] };
        return WithWitnessGrant(joint.Voters[0] != joint.Voters[1] && context.Table.CanStoreRecord(joint) ? joint : record);
    }

    // Not null: records are proposed only in a primary view.
    public RecordVoters CurrentVoters => RecordVoters.From(context.Table.Quorum!);

    /// <summary>Handles a proposal of this node after the table has accepted or refused it.</summary>
    public void OnApplied(Operation.RecordProposed proposal)
    {
        if (proposal.Number != _lastNumber) return;
        IsProposing = false;
        if (context.Table.FindCopySet(name)?.Record?.Version == context.Position) _ownVersion = context.Position;
    }

    /// <summary>The adopted table may already include the proposal, which is then never applied here.</summary>
    public void OnView() => IsProposing = false;

    private InSyncRecord WithWitnessGrant(InSyncRecord record) =>
        context.Table.Quorum is { OwnWitnessGrant: { } grant } ? record with { WitnessGrant = grant } : record;
}

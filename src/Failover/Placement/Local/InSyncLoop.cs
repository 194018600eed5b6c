using Membership.Links;

namespace Membership.Failover.Local;

/// <summary>
/// Promotes the local copy and maintains its in-sync set. The primary must wait for a copy from before the record names it until a record
/// without it is durable, so the loop makes one change at a time: one order to the keeper, or one record.
/// </summary>
internal sealed class InSyncLoop(NodeId self, RecordWriter writer, CopyChannel channel)
{
    private CopyStatus Status => channel.Status;

    private CopyId Own => new(self, Status.Report.Identity);

    /// <summary>Takes the next step for the primary role, which this node has.</summary>
    public void Advance(CopySet set, PrimaryGrant role, IFailoverEffects effects)
    {
        if (!channel.IsIdle || writer.IsProposing) return;
        if (role.IsStopping || Status.RoleStart != role.StartNumber || set.Request is not null) return;

        // A primary that has crashed may come back with a shorter log, so it drops no other copy.
        if (Status is { IsPromoted: true, Report.IsCold: true }) return;
        if (set.AwaitsPreparation && Status is { IsPreparing: false, Report.Switchover.NeedsPreparation: true })
        {
            channel.Send(new CopyOrder.Prepare(role.StartNumber), effects);
            return;
        }

        if (set is not { IsCurrent: true, Record: { } record } || !record.InSync.Contains(Own)) return;
        if (!Status.IsPromoted) Promote(set, role, record, effects);

        // The other copies do not follow this primary yet. It stays closed until they can no longer be promoted.
        else if (record.RoleStart != role.StartNumber)
            writer.Propose(record with { RoleStart = role.StartNumber, InSync = [Own] }, effects);
        else if (SelectCopiesToKeep(set, record) is var kept && (kept.Count < record.InSync.Count || !writer.IsOwn(record)))
            writer.Propose(record with { InSync = kept }, effects);
        else if (writer.IsDurable) ActOnDurableRecord(set, record, effects);
    }

    /// <summary>The role may have been granted on a report from before a crash, so the keeper's latest one is checked again.</summary>
    private void Promote(CopySet set, PrimaryGrant role, InSyncRecord record, IFailoverEffects effects)
    {
        if (set.CheckLog(self, Status.Report, record) is not null) return;
        channel.Send(new CopyOrder.Promote(role.StartNumber, Own.Identity), effects);
    }

    private void ActOnDurableRecord(CopySet set, InSyncRecord record, IFailoverEffects effects)
    {
        var joining = FindJoiningCopy(set, record);
        if (joining is { } copy && record.Authors.Contains(copy.Node))
        {
            Admit(set, record, copy, effects);
            return;
        }

        if (!EnsureWaitSet(set, record, record.InSync, effects)) return;
        var authors = record.InSync.Concat(joining is { } next ? [next] : []).Select(static each => each.Node).Distinct().Order();
        var settled = writer.WithCurrentVoters(record with { Authors = [.. authors] });
        if (set.FindCopy(self)?.Report is { State: CopyState.Primary, Position: { Database: not 0 } at } && at.Offset > record.LogOffset)
            settled = settled with { LogOffset = at.Offset };
        if (settled != record) writer.Propose(settled, effects);
    }

    /// <summary>
    /// Adds a copy: first to the wait set, and to the record only when it has all writes that were acknowledged without it.
    /// </summary>
    private void Admit(CopySet set, InSyncRecord record, CopyId copy, IFailoverEffects effects)
    {
        if (!EnsureWaitSet(set, record, [.. record.InSync, copy], effects)) return;
        if (Status.Verified != copy)
        {
            channel.Send(new CopyOrder.Verify(record.RoleStart, copy), effects);
            return;
        }

        var inSync = record.InSync.Where(each => each.Node != copy.Node).Append(copy).OrderBy(static each => each.Node);
        writer.Propose(record with { InSync = [.. inSync] }, effects);
    }

    /// <summary>Returns true if the primary waits for exactly these copies. Otherwise orders that.</summary>
    private bool EnsureWaitSet(CopySet set, InSyncRecord record, IReadOnlyList<CopyId> copies, IFailoverEffects effects)
    {
        CopyId[] others = [.. copies.Where(copy => copy.Node != self).OrderBy(static copy => (copy.Node, copy.Identity))];
        var wanted = new CopyOrder.WaitFor(record.RoleStart, others, MayAcknowledgeAlone: set.Replication.MinInSync == 1);
        if (Status.WaitSet == wanted) return true;
        channel.Send(wanted, effects);
        return false;
    }

    /// <summary>
    /// If too few copies replicate, only the unproved are dropped: commits wait either way, and the others can still be promoted.
    /// </summary>
    private List<CopyId> SelectCopiesToKeep(CopySet set, InSyncRecord record)
    {
        List<CopyId> kept = [.. record.InSync.Where(copy => copy.Node == self || FindConnection(set, copy) is not null)];
        return kept.Count >= set.Replication.MinInSync ? kept : [.. record.InSync.Except(Status.Unproved)];
    }

    private CopyId? FindJoiningCopy(CopySet set, InSyncRecord record)
    {
        foreach (var each in set.Copies)
        {
            if (each.Report is not { State: CopyState.Following, IsUsable: true } report || set.IsDiverged(report)) continue;
            var copy = new CopyId(each.Node, report.Identity);
            if (!record.InSync.Contains(copy) && FindConnection(set, copy) is { IsCaughtUp: true }) return copy;
        }

        return null;
    }

    /// <summary>Returns the connection of a secondary that may be in the in-sync set, or null.</summary>
    private ConnectedCopy? FindConnection(CopySet set, CopyId copy)
    {
        if (Status.Unproved.Contains(copy)) return null;
        if (set.FindCopy(copy.Node) is not { IsReachable: true, IsStopping: false } configured) return null;
        if (set.Replication.Async.Contains(copy.Node) || (configured.Report?.Identity ?? copy.Identity) != copy.Identity) return null;
        foreach (var connection in Status.Connected)
        {
            if (connection.Node == copy.Node && (connection.Identity ?? copy.Identity) == copy.Identity) return connection;
        }

        return null;
    }
}

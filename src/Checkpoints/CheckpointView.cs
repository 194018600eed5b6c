using Membership.Links;
using Membership.Quorum;
using Membership.Totem;

namespace Membership.Checkpoints;

/// <summary>The protocol within one regular view: the members report, adopt the newest table, change it and store it.</summary>
/// <remarks>
/// Only ordered messages change the table. Decisions that need the quorum state are made by one member, the donor, and then multicast.
/// </remarks>
internal sealed class CheckpointView(ViewMember self, View view, CheckpointCopy copy, ICheckpointEffects effects)
{
    private readonly CheckpointTransfer _transfer = new();
    private readonly StoredStepReporter _reporter = new(view.Id.Ring, effects);
    private bool _hasReported;
    private bool _isAdopted;
    private bool _isProposingVoters;
    private ulong _votersChangedAt;
    private WitnessGrantId _latestGrant;
    private CheckpointMessage.Grant? _sentGrant;
    private CheckpointMessage.Start? _start;
    private (ulong Step, Instant Since)? _awaitedDisks;

    public CheckpointEvidence Evidence { get; } = new(view);

    /// <summary>The table, once this view has adopted it.</summary>
    public CheckpointTable? Table => _isAdopted ? copy.Table : null;

    public bool IsServing => Table is { Header.Voters.Count: > 0 };

    public Instant NextDeadline => _reporter.NextDeadline;

    public bool HasAcceptedLoss => Table?.Header.Branch > (Evidence.Newest?.Branch ?? 0);

    /// <summary>Returns true if all members have reported, and the donor has sent no table.</summary>
    public bool IsUndecided(QuorumState quorum) => !_transfer.HasBegun && Evidence.FindMissingReporters(quorum).Length == 0;

    public bool IsDurable(ulong step, QuorumState quorum) => Table is { } table && Evidence.IsDurable(step, table.Header.Voters, quorum);

    /// <summary>Returns true until the table's voters are durably the cluster's, unless that cannot happen in this view.</summary>
    public bool AreVotersChanging(QuorumState quorum) => Table is { } table
        ? Evidence.FindWriteObstacle([.. table.Header.Voters, RecordVoters.From(quorum)], quorum) is null
            && (FindNextVoters(table, quorum) is not null || (_votersChangedAt > 0 && !IsDurable(_votersChangedAt, quorum)))
        : !IsUndecided(quorum);

    /// <summary>Returns why requests are refused, or null if they are served or about to be.</summary>
    public CheckpointWait? FindWait(Instant now, QuorumState quorum)
    {
        if (IsUndecided(quorum)) return Evidence.FindAdoptionObstacle(quorum);
        if (Table is { } table && Evidence.FindWriteObstacle(table.Header.Voters, quorum) is { } obstacle) return obstacle;
        return _awaitedDisks is { } awaited && now - awaited.Since >= CheckpointNode.Patience ? FindLateDisks(quorum) : null;
    }

    public CheckpointWait? FindLateDisks(QuorumState quorum) => _awaitedDisks is { } awaited
        ? new CheckpointWait(
            CheckpointWaitReason.Disks,
            _isAdopted
                ? Array.FindAll(Evidence.Members, node => !Evidence.HasStored(node, awaited.Step))
                : Evidence.FindMissingReporters(quorum))
        : null;

    /// <summary>Sends a message. Only a read needs safe delivery, which proves that the view still existed (C2).</summary>
    public void Send(CheckpointMessage message) => effects.Submit(
        message.Encode(view.Id.Ring),
        message is CheckpointMessage.Request { Body.IsChange: false } ? DeliveryLevel.Safe : DeliveryLevel.Agreed);

    /// <summary>Executes a request, and returns the step that must be durable before the answer. Null if no table is in use.</summary>
    public (CheckpointResult Result, ulong? Step) Apply(CheckpointRequest request)
    {
        if (Table is not { Header.Voters.Count: > 0 } table) return (CheckpointTable.CreateEmpty(0).Apply(request).Result, null);
        (copy.Table, var result) = table.Apply(request);
        return (result, copy.Table.Header.Step);
    }

    public void OnMessage(NodeId sender, CheckpointMessage message)
    {
        switch (message)
        {
            case CheckpointMessage.Report report: Evidence.Add(sender, report); break;
            case CheckpointMessage.Start start: _start = start; break;
            case CheckpointMessage.Stored stored when sender != self.Node && !Evidence.HasStored(sender, stored.Step):
                Evidence.StoredSteps[sender] = stored.Step;
                break;
            case CheckpointMessage.Request request:
                if (request.Body.IsChange) Apply(request.Body);
                if (Table is { } applied) _reporter.OnAwaited(sender, applied.Header.Step);
                break;
            case CheckpointMessage.Grant grant:
                (Evidence.MissedGrants[sender], _latestGrant) = (grant.LastWithoutSender, grant.Own);
                RecordGrant();
                break;
            case CheckpointMessage.Chunk chunk when sender == Evidence.Donor && !_isAdopted:
                if (_transfer.Receive(chunk, copy.Table) is { } received) Adopt(received);
                break;
            case CheckpointMessage.Voters voters when Table is { } table:
                (_votersChangedAt, _isProposingVoters) = (table.Header.Step + 1, false);
                copy.Table = table.WithHeader(table.Header with { Step = _votersChangedAt, Voters = voters.Sets });
                break;
            default: break;
        }
    }

    /// <summary>Sends whatever is due. Called only with quorum.</summary>
    public void Advance(Instant now, QuorumState quorum)
    {
        ReportGrant(quorum);
        if (!_hasReported) Report();
        if (Evidence.Donor == self.Node && IsUndecided(quorum)) Decide(quorum);
        _start = null;   // an operator's consent must not apply to a later situation
        if (_transfer.TakeNextChunk() is { } chunk) Send(chunk);
        if (Table is not { } table)
        {
            _awaitedDisks = Evidence.FindMissingReporters(quorum).Length == 0 ? null : _awaitedDisks ?? (0, now);
            return;
        }

        ReportStored(now, table);
        if (Evidence.Donor == self.Node) ProposeVoters(table, quorum);
        if (_awaitedDisks is not { } awaited || (IsServing && IsDurable(awaited.Step, quorum)))
            _awaitedDisks = IsServing && IsDurable(table.Header.Step, quorum) ? null : (table.Header.Step, now);
    }

    /// <summary>Stops the timer while <see cref="Advance"/> cannot be called.</summary>
    public void Suspend() => _reporter.Suspend();

    private void ReportGrant(QuorumState quorum)
    {
        if (quorum.OwnWitnessGrant is not { } own) return;
        var grant = new CheckpointMessage.Grant(own, quorum.LastWitnessGrantWithoutSelf ?? default);
        if (grant != _sentGrant) Send(_sentGrant = grant);
    }

    /// <summary>Reports this node's table. Other nodes hear of the mark only once it has left the disk (C6).</summary>
    private void Report()
    {
        if (view.Members.Count > 1)
        {
            copy.WantsMark = false;
            if (copy.MayBeMarked) return;
        }

        _hasReported = true;
        Send(new CheckpointMessage.Report(copy.Table?.Header, copy.HasAdopted && !copy.IsDeparting, copy.WasMarked, copy.IsDamaged));
        if (view.Members.Count > 1) copy.WasMarked = false;
    }

    private void Decide(QuorumState quorum)
    {
        var isBlocked = Evidence.FindAdoptionObstacle(quorum) is not null;
        if (isBlocked ? _start is not { AcceptsLoss: true } : Evidence.IsUnused && _start is null) return;
        var era = Math.Max(view.Id.Ring.Sequence, Evidence.Reports.Values.Max(static report => report.Header?.Era ?? 0) + 1);
        var table = copy.Table ?? CheckpointTable.CreateEmpty(era);
        if (table.Header is { IsRestored: true, WasAdopted: false }) table = table.ResumeFromBackup(era);
        if (isBlocked) table = table.AcceptLoss(era, RecordVoters.From(quorum));

        // Deletions may have been lost, also before a first table, whose cluster may be a rebuilt one (C10).
        if (quorum.ProtocolVersion >= ProtocolFeatures.DeletedTokens && (isBlocked || copy.Table is not { Header.WasAdopted: true }))
            table = table.WithHeader(table.Header with { Deleted = DeletedTokens.Before(era) });
        _transfer.Begin(
            table.WithHeader(table.Header with { Era = era, Author = self.Incarnation, Step = 0 }),
            withEntries: Evidence.Reports.Values.Any(report => report.Header?.Position != table.Header.Position));
    }

    private void Adopt(CheckpointTable table)
    {
        (copy.Table, copy.HasAdopted, _isAdopted) = (table, true, true);
        if (view.Members.Count == 1) copy.WantsMark = true;
        if (table.Header.Era > view.Id.Ring.Sequence) effects.EraBegan(table.Header.Era);
        RecordGrant();
    }

    private void RecordGrant()
    {
        if (Table is not { } table || _latestGrant.History == 0 || _latestGrant.IsAtOrBefore(table.Header.Grant)) return;
        copy.Table = table.WithHeader(table.Header with { Step = table.Header.Step + 1, Grant = _latestGrant });
    }

    private void ReportStored(Instant now, CheckpointTable table)
    {
        if (copy.OnDisk?.Table.Header is not { } stored || stored.Era != table.Header.Era) return;
        Evidence.StoredSteps[self.Node] = stored.Step;
        if (view.Members.Count > 1) _reporter.Report(now, stored.Step, urgentStep: _votersChangedAt);
    }

    /// <summary>
    /// Takes the next step of C5 once the previous one is durable. New voters must have a table first, or a power loss would make them
    /// look like lost disks.
    /// </summary>
    private void ProposeVoters(CheckpointTable table, QuorumState quorum)
    {
        if (_isProposingVoters || FindNextVoters(table, quorum) is not { } next) return;
        if (!Evidence.IsDurable(_votersChangedAt, [.. table.Header.Voters, .. next], quorum)) return;
        _isProposingVoters = true;
        Send(new CheckpointMessage.Voters(next));
    }

    private static RecordVoters[]? FindNextVoters(CheckpointTable table, QuorumState quorum)
    {
        var (current, wanted) = (table.Header.Voters, RecordVoters.From(quorum));
        if (current.Count > 1) return [current[^1]];
        return current.Contains(wanted) ? null : [.. current, wanted];
    }
}

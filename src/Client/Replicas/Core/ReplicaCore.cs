namespace Membership.Client.Replicas;

/// <summary>One replica's protocol, without I/O. Its rules are in docs/internals/protocol/replicated-state.md.</summary>
/// <remarks>
/// Single-threaded. Call <see cref="Flush"/> after each input or run of inputs. This file orders and commits writes; the others
/// change the epoch, transfer the state and take over a parked copy. An exception from an input ends the replica.
/// </remarks>
internal sealed partial class ReplicaCore(ReplicaEntry self, ReplicaPolicy policy, IReplicaEffects effects)
{
    private readonly ReplicaRoster _roster = new();
    private readonly LagMonitor _lag = new(self.Id);
    private BatchHistory _history = new(policy.HistoryBytes);
    private ReplicaLog _log = new(new LogTail(ReplicaRecord.None, 0, []));
    private ExceptionLedger _exceptions = new(new ExceptionReport(0, 0, 0, []));
    private bool _isConnected;
    private bool _isQuorate;
    private bool _isFollowing;
    private bool _awaitsLeases;

    // With one message in flight, writes and confirmations are batched, and a failed send leaves no gap in a writer's order. Only a batch
    // may follow a mere confirmation at once.
    private bool _isProgressInFlight;
    private bool _isBatchInFlight;

    // The confirmation of an own batch counts here at once. It travels with the next batch, or after the commit or the next tick.
    private bool _owesConfirmation;
    private bool _isConfirmationOverdue;
    private bool _isRoundInFlight;
    private bool _owesAnswer;
    private bool _isReviewDue;
    private long _ticks;
    private long _committedAtTick;
    private long _stalledRounds;

    /// <summary>This replica. Its process may be replaced until it has joined the group.</summary>
    public ReplicaEntry Self { get; set; } = self;

    /// <summary>Why the last transfer to this replica failed, or an empty text.</summary>
    public string Obstacle { get; set; } = "";

    public WriteQueue Writes { get; private init; } = new(self.Id);

    /// <summary>The record of the epoch to which this replica's copy belongs.</summary>
    public ReplicaRecord Followed => _log.Record;

    /// <summary>The numbers of batches that this replica has committed and that it holds.</summary>
    public (long Committed, long Held) Counts => (_log.Committed, _log.Count);

    /// <summary>Whether this replica has ever had a copy of the state.</summary>
    public bool HasState => _log.Epoch != default;

    public bool HasCopy => HasState && !_isReleased;

    public bool IsListed => Known.Lists(Self.Id) && _log.Record.Lists(Self.Id);

    public bool IsOnline => _isConnected && _isQuorate;

    public ReplicaPhase Phase =>
        !_isConnected ? ReplicaPhase.Connecting
        : !_isQuorate ? ReplicaPhase.AwaitingQuorum
        : LacksReplicas ? ReplicaPhase.TooFewReplicas
        : IsEstablished ? (_log.HasEnoughReplicas ? ReplicaPhase.Active : ReplicaPhase.TooFewReplicas)
        : _hasCheckpointFailed ? ReplicaPhase.AwaitingCheckpoints
        : Known.Lists(Self.Id) ? ReplicaPhase.Recovering
        : IsOrphaned && !HasParkedCopyInReach && Awaited.Any() ? ReplicaPhase.AwaitingReplicas
        : Self.Format < Known.Format ? ReplicaPhase.Outdated
        : Known.IsTooSlow(Self.Id) ? ReplicaPhase.TooSlow
        : Known.Replicas.Length == ReplicaLimits.ReplicasMax && !IsOrphaned ? ReplicaPhase.TooManyReplicas
        : ReplicaPhase.Loading;

    private bool MayConfirm =>
        _isFollowing && _log.Epoch.Generation == Known.Epoch.Generation && !_log.Epoch.IsAtMost(_silentThrough);

    /// <summary>Whether this replica is listed in an extended epoch (R12) that all listed replicas have begun.</summary>
    private bool IsEstablished => MayConfirm && IsListed && _log.Record.IsExtended && _log.ConfirmedByAll is not null;

    private bool AwaitsConfirmation => _log.ConfirmedByAll is null || (_log.HasEnoughReplicas && _log.Committed < _log.Count);

    private bool IsConfirmationDue => _log.GetConfirmed(Self.Id) != _log.Count || _exceptions.HasNews
        || (_owesConfirmation && (_isConfirmationOverdue || (_log.Committed == _log.Count && !effects.ExpectsWrite)));

    public void OnMembersChanged(Member own, IReadOnlyList<Member> members, IReadOnlyList<Member> left)
    {
        (_isConnected, _isReviewDue, _version) = (true, true, null);
        foreach (var member in left)
        {
            // A member that has not introduced itself may be a listed replica.
            var followed = _incoming is null ? _log.Record : _incoming.Offer?.Tail.Record;
            if (_roster.Remove(member) is not { } id || id == Self.Id || followed is null || followed.Lists(id)) StopFollowing();
            EndTransfersWith(member);
        }
        foreach (var member in members.Where(member => member != own)) _roster.Add(member);
        SendHeartbeat(wantsAnswer: false);
    }

    public void OnMessage(Member sender, ReplicaId from, ReplicaMessage message)
    {
        _roster.OnHeard(sender, message);
        switch (message)
        {
            case ReplicaMessage.Progress progress when _incoming is null: OnProgress(from, progress); break;
            case ReplicaMessage.Heartbeat heartbeat: OnHeartbeat(from, heartbeat); break;
            case ReplicaMessage.Begin begin: OnBegin(begin.Tail); break;
            default: OnTransferMessage(sender, from, message); break;
        }
    }

    public void OnInterrupted()
    {
        _isConnected = _isRoundInFlight = false;
        _roster.Clear();
        _outgoing.Clear();
        OnPaused();
        StopFollowing();
        EndIncompleteTransfer();
    }

    public void OnSendFailed()
    {
        _isRoundInFlight = false;
        _isWaitingForTick = true;
        StopFollowing();
        EndIncompleteTransfer();
        while (_outgoing.Count > 0) Abort(_outgoing[0].Id);
    }

    public void OnQuorum(bool isQuorate)
    {
        if (_isQuorate == isQuorate) return;
        (_isQuorate, _isReviewDue) = (isQuorate, true);
        if (isQuorate) return;
        OnPaused();
        StopFollowing();
    }

    /// <summary>Notes that this replica was out of touch. The others may have been too, and get time to return (R8).</summary>
    public void OnPaused() => (_graceRounds, _orphanedRounds, _version) = (ReplicaLimits.GraceRounds, 0, null);

    /// <summary>Takes a record that was requested for a lease while this replica was listed. Returns whether it grants one (F2).</summary>
    public bool OnLeaseRead(ReplicaRecord record)
    {
        if (HasCopy && record.Lists(Self.Id) && record.Epoch.Generation == _log.Epoch.Generation) return true;

        // An idle replica would not notice a record that an operator has emptied, and its reads would wait for ever.
        if (IsListed && record.Epoch != Known.Epoch) StopFollowing();
        _version = null;
        return false;
    }

    public void OnLeasesExpired(ReplicaEpoch epoch) => _awaitsLeases &= epoch != _log.Epoch;

    /// <summary>Ends the replica. Call this before it is removed from the record, and no other input afterwards.</summary>
    public void Stop(MembershipReason reason, string cause)
    {
        policy.Reads?.OnEnded();
        Writes.FailSent(reason, cause);
        Writes.FailUnsent(reason, cause);
    }

    /// <summary>Call this every <see cref="ReplicaLimits.Tick"/>. A replica with nothing to wait for sends nothing.</summary>
    public void OnTick()
    {
        bool isHeldUp = _lag.OnTick(_log, IsEstablished, _log.Committed - _committedAtTick);
        bool isStalled = isHeldUp || (AwaitsConfirmation && _log.Committed == _committedAtTick);
        (_committedAtTick, _isWaitingForTick, _isReviewDue) = (_log.Committed, false, true);
        _isConfirmationOverdue = _owesConfirmation;
        if (++_ticks % ReplicaLimits.TicksPerReading == 0) (_version, _log.RecentCount) = (null, _log.Count);
        if (!IsOnline || _isRoundInFlight) return;
        _isRoundInFlight = isStalled || !IsSettled || _graceRounds > 0;
        if (_isRoundInFlight || _owesAnswer) SendHeartbeat(wantsAnswer: _isRoundInFlight);
    }

    /// <summary>Acts on the inputs since the last call, and sends the writes and the confirmation that are due.</summary>
    public void Flush()
    {
        if (_isReviewDue) Review();
        SendMissedBatches();
        SendProgress();
    }

    /// <summary>The part of <see cref="Flush"/> that a new write needs.</summary>
    public void SendProgress()
    {
        if (_isBatchInFlight || !MayConfirm || _awaitsLeases) return;
        var batch = IsEstablished && _log.HasEnoughReplicas ? Writes.TakeNext() : null;
        if (batch is null && (_isProgressInFlight || !IsConfirmationDue)) return;
        (_isProgressInFlight, _isBatchInFlight, _owesConfirmation, _isConfirmationOverdue) = (true, batch is not null, false, false);
        effects.Multicast(new ReplicaMessage.Progress(_log.Epoch, Promise(), _exceptions.TakeReport(), batch));
    }

    /// <summary>Notes that this replica confirms all its batches, and returns their count.</summary>
    private long Promise()
    {
        _confirmedMax = Math.Max(_confirmedMax, _log.Count);
        return _log.Promised = _log.Count;
    }

    private void OnProgress(ReplicaId from, ReplicaMessage.Progress progress)
    {
        if (!_isFollowing || progress.Epoch != _log.Epoch) return;
        if (from == Self.Id && (progress.Writes is not null || !_isBatchInFlight)) _isProgressInFlight = _isBatchInFlight = false;
        if (progress.Writes is { } batch)
        {
            _log.Append(batch);
            policy.Reads?.OnAppended(batch, _log.Count);
        }
        bool isFromNewcomer = !_log.Record.Lists(from);
        _isReviewDue |= isFromNewcomer;
        if (isFromNewcomer) EndTransfersTo(from);
        if (isFromNewcomer && progress.Count >= _log.RecentCount) _log.Candidates.Add(from);
        bool isOnlyOwnBatchNew = from == Self.Id && progress.Writes is not null && progress.Count == _log.Count - 1 && MayConfirm;
        _owesConfirmation |= isOnlyOwnBatchNew;
        _log.Confirm(from, isOnlyOwnBatchNew ? Promise() : progress.Count);
        if (_log.ConfirmedByAll is { } count && _log.HasEnoughReplicas) CommitThrough(count);

        var divergence = _exceptions.Compare(from, progress.Exceptions);
        if (divergence == Divergence.None) _exceptions.ForgetAgreed(_log.Record.Replicas);
        else if (IsListed && (isFromNewcomer || divergence == Divergence.Other)) _isReviewDue |= _log.Diverged.Add(from);
        policy.Reads?.OnApplied(_log.Committed, _exceptions.IsInDoubt);
    }

    private void OnHeartbeat(ReplicaId from, ReplicaMessage.Heartbeat heartbeat)
    {
        _isReviewDue = true;
        if (!heartbeat.WantsAnswer) return;
        if (from == Self.Id) OnRound();
        else _owesAnswer = true;
    }

    private void OnRound()
    {
        _isRoundInFlight = false;
        if (!IsOnline) return;
        _roster.OnRound();
        _lag.OnRound();
        _stalledRounds = AwaitsConfirmation && !_awaitsLeases ? _stalledRounds + 1 : 0;
        _orphanedRounds = IsOrphaned && !MayBeParked ? _orphanedRounds + 1 : 0;
        _formatRounds = IsListed && CanRaiseFormat ? _formatRounds + 1 : 0;
        _proposalRounds = NeedsEpoch ? _proposalRounds + 1 : 0;
        _graceRounds = Math.Max(0, _graceRounds - 1);
        ExpireTransfers();
    }

    private void CommitThrough(long count)
    {
        while (_log.Committed < count)
        {
            var batch = _log.CommitNext();
            var own = Writes.OnCommitted(batch);
            var commands = new ReplicaDecoder(batch.Commands);
            bool wasParked = _parkedBatches.Count > 0 && _parkedBatches.Remove((batch.Writer, batch.Number));
            if (wasParked) effects.SetAge(_parkedFor);
            for (int index = 0; !commands.IsAtEnd; index++) _exceptions.OnApplied(!effects.Apply(commands.Bytes(), own?[index]));
            if (wasParked) effects.SetAge(TimeSpan.Zero);
            _stalledRounds = 0;
            _history.Add(batch, _ticks, _outgoing);
        }
    }

    private void Follow(LogTail tail, ExceptionReport exceptions, bool keepsLease)
    {
        var (former, generation) = (_log.Record, tail.Record.Epoch.Generation);
        bool replacesAnother = HasState || (generation.Founder == Self.Id && generation.Number > 1);
        (_log, _exceptions) = (new ReplicaLog(tail), new ExceptionLedger(exceptions));
        (_isFollowing, _isProgressInFlight, _stalledRounds, _proposalRounds) = (true, false, 0, 0);
        _isBatchInFlight = _owesConfirmation = false;
        (_predecessors, _parkedLoad) = ([], null);
        _awaitsLeases = tail.Record.AwaitsLeases && tail.Record.Lists(Self.Id);
        if (_awaitsLeases) effects.AwaitLeases(_log.Epoch);
        policy.Reads?.OnFollowing(tail, _exceptions.IsInDoubt, keepsLease);
        _lag.OnFollowing(tail.Record);
        Writes.OnNewEpoch();
        if (tail.Record.Format < former.Format) Writes.FailUnsent(MembershipReason.NotPossibleNow, "A new generation has an older format.");
        if (generation == former.Epoch.Generation) return;
        _confirmedMax = 0;
        if (replacesAnother) effects.StateLost(generation.Number);
    }

    /// <summary>Keeps the state and the tail, but adds nothing to them until a new epoch or a transfer (R2).</summary>
    private void StopFollowing()
    {
        (_isFollowing, _isReviewDue) = (false, true);
        _incoming?.EndBacklog();
    }

    private void SendHeartbeat(bool wantsAnswer)
    {
        _owesAnswer = false;
        effects.Multicast(
            new ReplicaMessage.Heartbeat(Self, wantsAnswer, Known.Epoch, Age, Gone) { UsedFormatMax = UsedFormatMax, Obstacle = Obstacle });
    }
}

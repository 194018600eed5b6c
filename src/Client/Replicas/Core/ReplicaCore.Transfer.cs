namespace Membership.Client.Replicas;

// Streams the missed batches or a snapshot from the first listed replica to a newcomer (R5).
internal sealed partial class ReplicaCore
{
    private readonly List<OutgoingTransfer> _outgoing = [];
    private IncomingTransfer? _incoming;
    private long _lastTransferNumber;
    private int _reloadDelayRounds;
    private long _confirmedMax;   // the highest count that this replica has confirmed in its generation
    private bool _isReleased;
    private bool _hasDiverged;

    public bool IsCurrent(OutgoingTransfer transfer) => _outgoing.Contains(transfer);

    public bool IsCurrent(IncomingTransfer transfer) => _incoming == transfer;

    public bool HasRoom(OutgoingTransfer transfer) => transfer.Sent - transfer.Read < ReplicaLimits.UnreadChunksMax
        && _outgoing.Sum(static each => each.Sent - each.Delivered) < ReplicaLimits.UndeliveredChunksMax;

    /// <summary>Sends the next chunk of a current transfer. The data must never change, and an empty chunk is the last.</summary>
    public void SendChunk(OutgoingTransfer transfer, ReadOnlyMemory<byte> data) =>
        effects.Multicast(new ReplicaMessage.Chunk(transfer.Id, transfer.Sent++, data));

    /// <summary>Takes an unread chunk of the current transfer.</summary>
    public ReadOnlyMemory<byte> ReadChunk(IncomingTransfer transfer)
    {
        var data = transfer.Unread.Dequeue();
        long count = transfer.Received - transfer.Unread.Count;
        if (count % ReplicaLimits.ChunksPerAcknowledgement == 0)
            effects.Multicast(new ReplicaMessage.ChunksRead(transfer.Id.Number, count));
        return data;
    }

    /// <summary>Catches up after the host has replaced its state with that of the current transfer. Hide that state until then.</summary>
    public void OnLoaded(IncomingTransfer transfer)
    {
        var offer = transfer.Offer ?? throw new InvalidOperationException("no snapshot was offered");
        long formerCount = _log.Epoch.Generation == transfer.Epoch.Generation ? _log.Committed : 0;
        ReplaceCopy(offer.Tail, offer.Exceptions);
        CommitThrough(formerCount);
        Finish(transfer);
    }

    /// <summary>Gives up a transfer on both sides. The newcomer asks again after a delay.</summary>
    public void Abort(TransferId id)
    {
        OnAborted(id);
        effects.Multicast(new ReplicaMessage.Abort(id));
    }

    private void AskForState()
    {
        // All listed replicas are present, so no write depends on this one (R12).
        if (Array.Find(Known.Replicas, static replica => !replica.Id.IsSupported) is { } unsupported)
        {
            throw new MembershipException(
                MembershipReason.Unsupported,
                $"The replica in {unsupported.Process} has an SDK before 0.3.0. Run all replicas on SDK 0.3.0 first, then on this one.");
        }
        if (!CanReadFormat() || _incoming is not null || (_isFollowing && _log.Epoch == Known.Epoch) || _reloadDelayRounds > 0) return;
        StopFollowing();
        _incoming = new IncomingTransfer(new TransferId(Self.Id, ++_lastTransferNumber), Known.Epoch, Known.Replicas[0].Id);
        bool canCatchUp = HasCopy && !_hasDiverged && _log.Epoch.Generation == Known.Epoch.Generation;
        effects.Multicast(new ReplicaMessage.Ask(_lastTransferNumber, Known.Epoch) { Committed = canCatchUp ? _log.Committed : null });
    }

    /// <summary>Ends a replica that is too old, unless its copy may yet be the newest because the newer programs are rolled back.</summary>
    private bool CanReadFormat() => Self.Format >= Known.Format || HasState
        ? Self.Format >= Known.Format
        : throw new MembershipException(
            MembershipReason.Unsupported,
            $"The state has format {Known.Format}, and this program reads formats up to {Self.Format}. Run a newer version.");

    private void OnTransferMessage(Member sender, ReplicaId from, ReplicaMessage message)
    {
        switch (message)
        {
            case ReplicaMessage.Ask ask:
                OnAsk(sender, new TransferId(from, ask.Number), ask);
                break;
            case ReplicaMessage.Progress progress when _incoming is { IsAsked: true } loading:
                if (!loading.TryBuffer(from, progress)) Abort(loading.Id);
                break;
            case ReplicaMessage.Offer offer when _incoming is { Offer: null } loading && loading.Id == offer.Transfer:
                (loading.Offer, loading.Donor, loading.DonorMember) = (offer, from, sender);
                if (!offer.IsFromLog) LoadSnapshot(loading, offer);
                break;
            case ReplicaMessage.Chunk chunk when _incoming is { } loading && loading.Id == chunk.Transfer:
                if (sender == loading.DonorMember || loading.Offer is null) OnChunk(loading, chunk);
                break;
            case ReplicaMessage.Chunk chunk when FindOutgoing(chunk.Transfer) is { } saving:
                saving.Delivered = chunk.Index + 1;
                break;
            case ReplicaMessage.ChunksRead read when FindOutgoing(new TransferId(from, read.Number)) is { } saving:
                saving.Read = read.Count;
                break;
            case ReplicaMessage.Abort abort:
                OnAborted(abort.Transfer);
                break;
        }
    }

    private void OnAsk(Member sender, TransferId id, ReplicaMessage.Ask ask)
    {
        if (_incoming is { } own && own.Id == id) own.IsAsked = true;
        EndTransfersTo(id.Newcomer);
        if (!_isFollowing || !ask.Epoch.IsAtMost(_log.Epoch) || _log.Record.Replicas[0].Id != Self.Id) return;
        if (!id.Newcomer.IsSupported || _log.Record.Lists(id.Newcomer)) return;
        var missed = ask.Committed is { } count ? _history.FindSince(count, _ticks) : null;
        var transfer = new OutgoingTransfer(id, sender, _log.Committed) { Missed = missed };
        _outgoing.Add(transfer);
        effects.Multicast(new ReplicaMessage.Offer(id, _log.Capture(_log.Record), _exceptions.Capture())
        {
            IsFromLog = missed is not null,
            IsEstablished = _log.ConfirmedByAll is not null,
            StateType = policy.StateType,
        });
        if (missed is null) effects.Save(transfer, _log.Record.Format);
    }

    private void SendMissedBatches()
    {
        foreach (var transfer in _outgoing)
        {
            while (transfer.Missed is { } missed && HasRoom(transfer))
            {
                var chunk = new ReplicaEncoder();
                while (chunk.Written.Length < ReplicaLimits.ChunkBytes && missed.TryDequeue(out var batch)) batch.Encode(chunk);
                if (chunk.Written.IsEmpty) transfer.Missed = null;
                SendChunk(transfer, chunk.Written);
            }
        }
    }

    private void LoadSnapshot(IncomingTransfer transfer, ReplicaMessage.Offer offer)
    {
        // A proposal that is under way could still list this replica for its earlier confirmations, unless they are outdated.
        bool mayBeListed = _log.Epoch.Generation == transfer.Epoch.Generation && _confirmedMax >= offer.Tail.Committed
            && (!offer.IsEstablished || offer.Tail.Record.Epoch == _log.Epoch);
        if (!policy.KeepsCopy && HasCopy && !mayBeListed) ReleaseCopy();
        effects.Load(transfer, offer.Tail.Record.Format);
    }

    private void ReleaseCopy()
    {
        (_isReleased, _predecessors) = (true, []);
        _history.Restart(0);
        policy.Reads?.OnEnded();
        effects.Release();
    }

    private void OnChunk(IncomingTransfer transfer, ReplicaMessage.Chunk chunk)
    {
        if (transfer.Offer is not { } offer || chunk.Index != transfer.Received++)
        {
            (_incoming, _isReviewDue) = (null, true);
            return;
        }
        (transfer.IdleRounds, transfer.IsComplete) = (0, chunk.Data.IsEmpty);
        transfer.Unread.Enqueue(chunk.Data);
        if (!offer.IsFromLog) return;
        for (var batches = new ReplicaDecoder(ReadChunk(transfer).Span); !batches.IsAtEnd;)
            transfer.Missed.Add(MissedBatch.Decode(ref batches));
        if (transfer.IsComplete) CatchUp(transfer, offer);
    }

    private void CatchUp(IncomingTransfer transfer, ReplicaMessage.Offer offer)
    {
        long start = offer.Tail.Committed - transfer.Missed.Count;
        var tail = new LogTail(offer.Tail.Record, start, [.. transfer.Missed.Select(static each => each.Batch), .. offer.Tail.Batches]);
        Follow(tail.From(_log.Committed), _exceptions.Capture(), keepsLease: false);
        foreach (var missed in transfer.Missed)
        {
            effects.SetAge(missed.Ticks * ReplicaLimits.Tick);
            CommitThrough(++start);
        }
        effects.SetAge(TimeSpan.Zero);
        if (_exceptions.Compare(transfer.Donor, offer.Exceptions) != Divergence.None)
        {
            _hasDiverged = true;
            transfer.EndBacklog();
            effects.Diverged();
        }
        Finish(transfer);
    }

    private void ReplaceCopy(LogTail tail, ExceptionReport exceptions)
    {
        _isReleased = _hasDiverged = false;
        _history.Restart(tail.Committed);
        Writes.FailSent(MembershipReason.NotPossibleNow, "This replica was dropped from the list, and has reloaded the state.");
        if (policy.CreateFirstCommand is { } create) Writes.AddFirst(create());
        Follow(tail, exceptions, keepsLease: false);
    }

    private void Finish(IncomingTransfer transfer)
    {
        (_incoming, _silentThrough, Obstacle) = (null, default, "");   // Only a failed attempt to start a generation silences a newcomer.
        foreach (var (from, progress) in transfer.Backlog) OnProgress(from, progress);
        policy.Reads?.OnApplied(_log.Committed, _exceptions.IsInDoubt);
        if (transfer.HasBacklogEnded) StopFollowing();
    }

    private void OnAborted(TransferId id)
    {
        _outgoing.RemoveAll(transfer => transfer.Id == id);
        if (_incoming is { } own && own.Id == id) (_incoming, _reloadDelayRounds) = (null, ReplicaLimits.ReloadDelayRounds);
    }

    private void EndTransfersTo(ReplicaId newcomer) => _outgoing.RemoveAll(transfer => transfer.Id.Newcomer == newcomer);

    private void EndTransfersWith(Member departed)
    {
        _outgoing.RemoveAll(transfer => transfer.Newcomer == departed);
        if (_incoming is { } own && (own.DonorMember ?? departed) == departed && !_roster.IsConnected(own.Donor)) EndIncompleteTransfer();
    }

    /// <summary>A change of the list ends a transfer only if it lists the newcomer or drops the donor.</summary>
    private void EndNeedlessTransfers(ReplicaRecord record)
    {
        _outgoing.RemoveAll(transfer => record.Lists(transfer.Id.Newcomer) || !record.Lists(Self.Id));
        if (_incoming is not { } own) return;
        if (record.Lists(Self.Id) || record.Epoch.Generation != own.Epoch.Generation) _incoming = null;
        else if (!record.Lists(own.Donor)) EndIncompleteTransfer();
    }

    private void EndIncompleteTransfer()
    {
        if (_incoming is { IsComplete: false }) _incoming = null;
    }

    // A transfer to a late newcomer continues: its window bounds the cost, and a long garbage collection must not restart it.
    private void ExpireTransfers()
    {
        _reloadDelayRounds = Math.Max(0, _reloadDelayRounds - 1);
        if (_incoming is not { IsComplete: false, Unread.Count: 0 } waiting) return;
        if (++waiting.IdleRounds > (waiting.Offer is null ? ReplicaLimits.LateRounds : ReplicaLimits.IdleTransferRounds)) _incoming = null;
    }

    private OutgoingTransfer? FindOutgoing(TransferId id) => _outgoing.Find(transfer => transfer.Id == id);
}

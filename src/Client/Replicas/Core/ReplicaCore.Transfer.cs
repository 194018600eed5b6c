namespace Membership.Client.Replicas;

// Streams the state from the first listed replica to a newcomer (R5).
internal sealed partial class ReplicaCore
{
    private readonly List<OutgoingTransfer> _outgoing = [];
    private IncomingTransfer? _incoming;
    private long _lastTransferNumber;
    private int _reloadDelayRounds;

    public bool IsCurrent(OutgoingTransfer transfer) => _outgoing.Contains(transfer);

    public bool IsCurrent(IncomingTransfer transfer) => _incoming == transfer;

    public bool HasRoom(OutgoingTransfer transfer) => transfer.Sent - transfer.Read < ReplicaLimits.UnreadChunksMax
        && _outgoing.Sum(static each => each.Sent - each.Delivered) < ReplicaLimits.UndeliveredChunksMax;

    /// <summary>Sends the next chunk of a current transfer. The data must never change, and an empty chunk ends the snapshot.</summary>
    public void SendChunk(OutgoingTransfer transfer, ReadOnlyMemory<byte> data)
    {
        effects.Multicast(new ReplicaMessage.Chunk(transfer.Id, transfer.Sent++, data));
        if (data.IsEmpty) _outgoing.Remove(transfer);
    }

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
        (_incoming, _silentThrough) = (null, default);   // Only a failed attempt to start a generation can have silenced a newcomer.
        Writes.FailSent(MembershipReason.NotPossibleNow, "This replica was dropped from the list, and has reloaded the state.");
        Follow(offer.Tail, offer.Exceptions);
        CommitThrough(formerCount);
        foreach (var (from, progress) in transfer.Backlog) OnProgress(from, progress);
    }

    /// <summary>Gives up a transfer on both sides. The newcomer asks again after a delay.</summary>
    public void Abort(TransferId id)
    {
        OnAborted(id);
        effects.Multicast(new ReplicaMessage.Abort(id));
    }

    private void AskForState()
    {
        if (Self.Format < Known.Format)
        {
            if (HasState) return;   // The copy may yet be the newest, if the newer programs are rolled back.
            throw new MembershipException(
                MembershipReason.Unsupported,
                $"The state has format {Known.Format}, and this program reads formats up to {Self.Format}. Run a newer version.");
        }
        if (_incoming is not null || (_isFollowing && _log.Epoch == Known.Epoch) || _reloadDelayRounds > 0) return;
        StopFollowing();
        _incoming = new IncomingTransfer(new TransferId(Self.Id, ++_lastTransferNumber), Known.Epoch);
        effects.Multicast(new ReplicaMessage.Ask(_lastTransferNumber, Known.Epoch));
    }

    private void OnTransferMessage(ReplicaId from, ReplicaMessage message)
    {
        switch (message)
        {
            case ReplicaMessage.Ask ask:
                OnAsk(new TransferId(from, ask.Number), ask.Epoch);
                break;
            case ReplicaMessage.Progress progress when _incoming is { IsAsked: true } loading:
                if (!loading.TryBuffer(from, progress)) Abort(loading.Id);
                break;
            case ReplicaMessage.Offer offer when _incoming is { } loading && loading.Id == offer.Transfer:
                loading.Offer = offer;
                effects.Load(loading, offer.Tail.Record.Format);
                break;
            case ReplicaMessage.Chunk chunk when _incoming is { } loading && loading.Id == chunk.Transfer:
                (loading.IdleRounds, loading.IsComplete) = (0, chunk.Data.IsEmpty);
                if (chunk.Index == loading.Received++) loading.Unread.Enqueue(chunk.Data);
                else StopFollowing();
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

    private void OnAsk(TransferId id, ReplicaEpoch epoch)
    {
        if (_incoming is { } own && own.Id == id) own.IsAsked = true;
        _outgoing.RemoveAll(earlier => earlier.Id.Newcomer == id.Newcomer);
        if (!_isFollowing || epoch != _log.Epoch || _log.Record.Replicas[0].Id != Self.Id) return;
        var transfer = new OutgoingTransfer(id);
        _outgoing.Add(transfer);
        effects.Multicast(new ReplicaMessage.Offer(id, _log.Capture(_log.Record), _exceptions.Capture()));
        effects.Save(transfer, _log.Record.Format);
    }

    private void OnAborted(TransferId id)
    {
        _outgoing.RemoveAll(transfer => transfer.Id == id);
        if (_incoming?.Id == id) (_incoming, _reloadDelayRounds) = (null, ReplicaLimits.ReloadDelayRounds);
    }

    // A transfer to a late newcomer continues: its window bounds the cost, and a long garbage collection must not restart it.
    private void ExpireTransfers()
    {
        _reloadDelayRounds = Math.Max(0, _reloadDelayRounds - 1);
        if (_incoming is not { IsComplete: false, Unread.Count: 0 } waiting) return;
        if (++waiting.IdleRounds > (waiting.Offer is null ? ReplicaLimits.LateRounds : ReplicaLimits.IdleTransferRounds)) StopFollowing();
    }

    private OutgoingTransfer? FindOutgoing(TransferId id) => _outgoing.Find(transfer => transfer.Id == id);
}

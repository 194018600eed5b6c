using Membership.Links;
using Membership.Quorum;

namespace Membership.Checkpoints;

/// <summary>The requests of this node's clients, from their arrival until the disks allow an answer (C2).</summary>
internal sealed class PendingCheckpointRequests(ICheckpointFacts facts)
{
    private const int CountMax = 4096;

    /// <summary>Bounds what checkpoints put ahead of a lock in the send queue, to about 40 KiB.</summary>
    private const int UndeliveredMax = 16;

    private readonly Queue<Pending> _unsent = new();
    private readonly Queue<Pending> _sent = new();
    private readonly Queue<(Pending Pending, CheckpointResult Result, ulong? Step)> _applied = new();
    private ulong _lastNumber;
    private ulong _unprovenUpTo;   // the last refused change, whose answer needs a safe message that was sent after its arrival (C2)
    private ulong _provingUpTo;
    private ulong _provenUpTo;
    private int _undeliveredCount;   // includes requests that have expired

    public int Count => _unsent.Count + _sent.Count + _applied.Count;

    public Instant NextDeadline => _applied.TryPeek(out var applied) ? applied.Pending.Deadline
        : _sent.TryPeek(out var oldest) || _unsent.TryPeek(out oldest) ? oldest.Deadline
        : Instant.Never;

    public void Add(Instant now, CheckpointRequest request, Action<CheckpointResult> done)
    {
        var pending = new Pending(++_lastNumber, request, now + CheckpointNode.Patience, done);
        if (Count < CountMax) _unsent.Enqueue(pending);
        else pending.Fail(new CheckpointWait(CheckpointWaitReason.TooManyRequests, []));
    }

    /// <summary>Sends or refuses the waiting requests in order, as far as the view allows.</summary>
    public void Send(CheckpointView view, QuorumState quorum, CheckpointWait? wait)
    {
        if (_unprovenUpTo > _provingUpTo) Send(view, _provingUpTo = ++_lastNumber, new CheckpointRequest(CheckpointAction.Get, ""));
        var isUndecided = view.IsUndecided(quorum);
        while (_unsent.TryPeek(out var next))
        {
            var acceptsLoss = isUndecided && wait is not null && next.Request.Action == CheckpointAction.AcceptLoss;
            var isUnused = isUndecided && view.Evidence.IsUnused;
            if ((acceptsLoss ? view.Evidence.FindWriteObstacle([RecordVoters.From(quorum)], quorum) : wait) is { } obstacle)
            {
                _unsent.Dequeue().Fail(obstacle);
                continue;
            }

            if (acceptsLoss || (isUnused && next.Request.Action == CheckpointAction.Put))
            {
                if (!next.HasAskedToStart) view.Send(new CheckpointMessage.Start(acceptsLoss));
                (next.HasAskedToStart, next.MayHaveEffect) = (true, next.MayHaveEffect || acceptsLoss);
                return;
            }

            if (!(view.IsServing || isUnused) || _undeliveredCount >= UndeliveredMax) return;
            if (FindStanding(next.Request, view.Table, quorum) is not { } standing)
            {
                _unsent.Dequeue().Fail(new CheckpointWait(CheckpointWaitReason.ViewChange, []));
                continue;
            }

            next.MayHaveEffect |= next.Request.IsChange;
            _sent.Enqueue(_unsent.Dequeue());
            Send(view, next.Number, next.Request.IdentifyCreation() with { Standing = standing });
        }
    }

    public void OnApplied(CheckpointMessage.Request request, CheckpointResult result, ulong? step, bool hasChangedTable)
    {
        _undeliveredCount--;
        if (!request.Body.IsChange) _provenUpTo = Math.Max(_provenUpTo, request.Number);
        if (!_sent.TryPeek(out var oldest) || oldest.Number != request.Number) return;
        _applied.Enqueue((_sent.Dequeue(), result, step));
        oldest.HasChangedTable = hasChangedTable;
        if (request.Body.IsChange && !hasChangedTable) _unprovenUpTo = request.Number;
    }

    public void Answer(CheckpointView view, QuorumState quorum)
    {
        while (_applied.TryPeek(out var next) && (next.Pending.HasChangedTable || next.Pending.Number <= _provenUpTo)
            && (next.Step is not { } step || view.IsDurable(step, quorum)))
        {
            _applied.Dequeue();
            next.Pending.Done(next.Result with { IsLossAccepted = next.Pending.HasAskedToStart && view.HasAcceptedLoss });
        }
    }

    /// <summary>Fails the requests that have caused a message in the view. The others wait for the next view.</summary>
    public void OnViewEnded()
    {
        (_undeliveredCount, _unprovenUpTo, _provingUpTo, _provenUpTo) = (0, 0, 0, 0);
        while (Count > _unsent.Count || (_unsent.TryPeek(out var next) && next.HasAskedToStart))
            TakeOldest().Fail(new CheckpointWait(CheckpointWaitReason.ViewChange, []));
    }

    /// <summary>Fails the requests whose deadline is at or before the given time.</summary>
    public void FailUntil(Instant deadline, CheckpointWait wait)
    {
        while (Count > 0 && NextDeadline <= deadline) TakeOldest().Fail(wait);
    }

    /// <summary>Returns null if the answer to the request depends on holders that are not known now.</summary>
    /// <remarks>The end of a hold on this node is queued behind the request, so the standing is still true at its delivery.</remarks>
    private TokenStanding? FindStanding(CheckpointRequest request, CheckpointTable? table, QuorumState quorum)
    {
        if (request.Token == 0 || quorum.ProtocolVersion < ProtocolFeatures.DeletedTokens) return TokenStanding.Unchecked;
        if (request.Action != CheckpointAction.Put || table is null || table.ReplacesToken(request)) return TokenStanding.Unheld;
        return facts.FindStanding(request.Name, request.Token)
            ?? (table.IsFencedByDeletion(request with { Standing = TokenStanding.Unheld }) ? null : TokenStanding.Unheld);
    }

    private void Send(CheckpointView view, ulong number, CheckpointRequest request)
    {
        _undeliveredCount++;
        view.Send(new CheckpointMessage.Request(number, request));
    }

    private Pending TakeOldest() => _applied.Count > 0 ? _applied.Dequeue().Pending : (_sent.Count > 0 ? _sent : _unsent).Dequeue();

    private sealed record Pending(ulong Number, CheckpointRequest Request, Instant Deadline, Action<CheckpointResult> Done)
    {
        public bool HasAskedToStart { get; set; }

        public bool MayHaveEffect { get; set; }

        public bool HasChangedTable { get; set; }

        public void Fail(CheckpointWait wait) =>
            Done(new CheckpointResult(MayHaveEffect ? CheckpointOutcome.Unknown : CheckpointOutcome.Unavailable, []) { Wait = wait });
    }
}

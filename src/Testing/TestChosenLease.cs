using Membership.Dlm;
using Membership.Links;
using Membership.Requests;
using Proto = Membership.V1;

namespace Membership.Testing;

/// <summary>Renews and reclaims a chosen lease in virtual time, for a client whose own timers use real time.</summary>
/// <remarks>The client sees one unbroken call until the lease has expired. Accessed under the world's lock.</remarks>
internal sealed class TestChosenLease(TestNode node, TestLockSession session, TimeSpan duration)
{
    private static readonly TimeSpan StepInterval = TimeSpan.FromMilliseconds(50);

    private readonly SortedDictionary<ulong, Proto.LockAcquire> _requested = [];
    private readonly SortedDictionary<ulong, Proto.LockClaim> _held = [];
    private readonly SortedDictionary<ulong, Proto.HoldRequest> _writes = [];
    private readonly SortedSet<ulong> _reclaimed = [];
    private SessionId _id;
    private Instant _expiresAt;
    private bool _isReclaiming;
    private LockEventKind? _answer;

    public TimeSpan Duration => duration;

    /// <summary>True while no session of the node serves the client.</summary>
    public bool IsInterrupted { get; private set; }

    public void Start() => node.World.Schedule(StepInterval, Step);

    public void Renew()
    {
        if (IsInterrupted || !node.Serves(session)) return;
        if (node.ProtocolStack.ExtendChosenLease(node.World.Now, session.Number, node) is { State: ChosenLeaseState.Valid } lease)
            (_id, _expiresAt) = (lease.Id, node.World.Now + lease.Duration);
    }

    /// <summary>Remembers what must be repeated after an interruption.</summary>
    public void OnRequest(Proto.HoldRequest request, IEnumerable<Proto.LockAcquire> requested)
    {
        foreach (var acquire in requested) _requested[acquire.Request] = acquire;
        if (request.Write is { } write) _writes[write.Request] = request;
        if (request.Release is { } release) Forget(release.Request);
    }

    /// <summary>Returns true if the event belongs to an interruption, which the client must not see.</summary>
    public bool Intercept(in LockEvent lockEvent)
    {
        switch (lockEvent.Kind)
        {
            case LockEventKind.Lost:
                _isReclaiming = false;
                return IsInterrupted = _held.Count > 0 && node.World.Now + StepInterval < _expiresAt;
            case LockEventKind.Granted when IsInterrupted: _reclaimed.Add(lockEvent.Request); break;
            case LockEventKind.Granted when _requested.Remove(lockEvent.Request, out var acquire):
                _held[lockEvent.Request] = new Proto.LockClaim { Lock = acquire, Token = lockEvent.Token };
                break;
            case LockEventKind.Busy or LockEventKind.Deadlock when !IsInterrupted: Forget(lockEvent.Request); break;
            case LockEventKind.Unlisted or LockEventKind.Resumed: _answer = lockEvent.Kind; break;
            default: break;
        }

        return IsInterrupted;
    }

    private void Forget(ulong request)
    {
        _requested.Remove(request);
        _held.Remove(request);
        _writes.Remove(request);
    }

    private void Step()
    {
        if (session.EndReason is not null || !node.LockSessions.Contains(session)) return;
        if (!IsInterrupted) Renew();
        else if (node.World.Now + StepInterval >= _expiresAt) Lose();
        else if (!_isReclaiming) Reclaim();
        else if (_answer == LockEventKind.Resumed) Resume();
        else if (_answer == LockEventKind.Unlisted)
            node.ProtocolStack.RestoreLocks(node.World.Now, session.Number, [.. _held.Values.Select(LockRequests.ToClaim)], node);
        Start();
    }

    private void Reclaim()
    {
        if (!node.IsUp || !node.ProtocolStack.Quorum.IsQuorate) return;
        (_isReclaiming, _answer) = (true, null);
        _reclaimed.Clear();
        node.OpenLockSession(session);
        session.Describe();
        node.ProtocolStack.ReclaimChosenLease(node.World.Now, session.Number, _id, node);
    }

    private void Resume()
    {
        if (!_reclaimed.IsSupersetOf(_held.Keys))
        {
            Lose();
            return;
        }

        IsInterrupted = false;
        Proto.HoldRequest[] missed =
        [
            .. _reclaimed.Except(_held.Keys).Select(static request => new Proto.HoldRequest { Release = new() { Request = request } }),
            .. _requested.Values.Select(static acquire => new Proto.HoldRequest { Acquire = acquire }),
            .. _writes.Values,
        ];
        foreach (var request in missed) session.Submit(request);
    }

    private void Lose()
    {
        _held.Clear();
        session.SendLockEvent(new LockEvent(default, 0, LockEventKind.Lost));
    }
}

using Grpc.Core;
using Membership.Dlm;
using Membership.Requests;
using Membership.V1;

namespace Membership.Daemon.Locks;

/// <summary>The session of one unary lock with a chosen lease. Used only on the ring thread, except for its tasks.</summary>
/// <param name="number">The number of the session at this daemon.</param>
/// <param name="lease">The id of the lease, which stays the same when the lock moves to another session.</param>
/// <param name="onEnd">Called when the session has ended.</param>
internal sealed class LeasedLockClient(uint number, SessionId lease, Action<LeasedLockClient> onEnd) : LockClientSession
{
    private readonly TaskCompletionSource _decided = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _unlisted = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public uint Number => number;

    public SessionId Lease => lease;

    public LockGranted? Grant { get; private set; }

    public LockRefused? Refusal { get; private set; }

    /// <summary>Completes when it is known whether the session has its lock.</summary>
    public Task Decided => _decided.Task;

    /// <summary>Completes when the cluster asks which lock the lease covers.</summary>
    public Task Unlisted => _unlisted.Task;

    /// <summary>True if the session has ended, but another one can still take over its lock.</summary>
    public bool IsReclaimable => EndReason is not null && MayReclaim;

    public void End() => Close("the lock was released, or its lease has expired");

    public void ThrowIfEnded()
    {
        if (EndReason is { } reason) throw CreateError(reason);
    }

    protected override void Enqueue(HoldResponse response)
    {
        (Grant, Refusal) = (Grant ?? response.Granted, Refusal ?? response.Refused);
        if (response.Unlisted is not null) _unlisted.TrySetResult();
        else if (Grant is not null || Refusal is not null) _decided.TrySetResult();
        else if (response.Resumed is not null) End();
    }

    protected override void OnEnd(string reason)
    {
        onEnd(this);
        _decided.TrySetResult();
    }

    private RpcException CreateError(string reason) => MayReclaim ? LockErrors.LocksReserved(reason) : LockErrors.LocksLost(reason);
}

using Membership.V1;

namespace Membership.Client;

/// <summary>The parameters of a lock request.</summary>
internal sealed record LockRequestSpec(string Name, LockMode Mode)
{
    /// <summary>Whether to reject the request instead of waiting if another client is using the lock or also wants it.</summary>
    public bool NoWait { get; init; }

    /// <summary>The number of clients that may hold the lock exclusively at once (the semaphore size).</summary>
    public int SemaphoreSlots { get; init; } = 1;

    /// <summary>Whether the caller asked for a slot, even of a semaphore with only one. The daemon then checks the slot count.</summary>
    public bool IsSemaphore { get; init; }

    /// <summary>For deadlock detection: the request number of the first lock of the same unit of work, or 0 if there is none.</summary>
    public ulong ParentRequest { get; init; }

    /// <summary>Whether the request is a candidacy in a leader election. Waiting for it blocks no other work of the client.</summary>
    public bool IsElection { get; init; }

    /// <summary>Converts the parameters to the protocol message for the daemon.</summary>
    public LockAcquire ToRequest(ulong number, bool allowCaching) =>
        new()
        {
            Request = number,
            Name = Name,
            Mode = Mode,
            NoWait = NoWait,
            Keeps = allowCaching,
            Slots = (uint)SemaphoreSlots,
            ChecksSlots = IsSemaphore,
            Besides = ParentRequest,
        };
}

/// <summary>
/// The result of an acquire request. If both values are null, the session ended and the request must be repeated on a new one.
/// </summary>
internal readonly record struct LockOutcome(IReadOnlyList<HeldLock>? Held, LockRefused? Refused);

/// <summary>The client-side state of one requested lock.</summary>
internal sealed class ClientLockEntry(LockRequestSpec spec) : IResumableWaiter
{
    private readonly TaskCompletionSource<(bool IsGranted, LockRefused? Refused)> _completion = new();
    private uint _acquisitionLimit;      // The number of acquisitions that the grant allows.
    private uint _acquisitionCount;

    public LockRequestSpec Spec { get; } = spec;

    /// <summary>The grant's fencing token, or null if the lock has not been granted yet.</summary>
    public ulong? FencingToken { get; private set; }

    /// <summary>The timestamp at which this client received the grant.</summary>
    public long GrantedAt { get; private set; }

    /// <summary>Whether the client's chosen lease covers the grant.</summary>
    public LockCoverage Coverage { get; set; }

    public ReadOnlyMemory<byte> Value { get; set; }

    public bool IsValueInDoubt { get; set; }

    /// <summary>Whether this client wrote <see cref="Value"/>.</summary>
    public bool HasWrittenValue { get; set; }

    /// <summary>Whether the daemon had no capacity for the write of <see cref="Value"/>, so that it must be sent again.</summary>
    public bool NeedsValueResend { get; set; }

    /// <summary>Whether the lock was granted and the lease had enough time left to use it.</summary>
    public bool IsGranted { get; set; }

    /// <summary>The handle that is using the lock, or null if the lock is only cached.</summary>
    public HeldLock? ActiveHandle { get; private set; }

    public long CachedSince { get; set; }

    /// <summary>Whether another client has requested the lock and gets it next.</summary>
    public bool IsWantedByOtherClient { get; set; }

    /// <summary>Whether the grant allows another local acquisition, either with a higher token or in a shared mode.</summary>
    public bool CanReacquire => Spec.Mode != LockMode.Exclusive || _acquisitionCount < _acquisitionLimit;

    /// <summary>
    /// Completes when the request is granted or rejected. If it is neither granted nor has a rejection, the session ended.
    /// </summary>
    public Task<(bool IsGranted, LockRefused? Refused)> Completion => _completion.Task;

    public void RecordGrant(LockGranted granted, long now) =>
        (FencingToken, GrantedAt, _acquisitionLimit, Value, IsValueInDoubt, Coverage) =
            (granted.Token, now, granted.Takings, granted.Value.Memory, granted.InDoubt, granted.ChosenLease);

    /// <summary>Discards a grant that was never used and may no longer be valid.</summary>
    public void ForgetGrant() => FencingToken = null;

    /// <summary>Starts an acquisition under the current grant and returns its handle.</summary>
    public HeldLock CreateHandle(LockSession session, ulong request)
    {
        // The token is set, because only a granted lock can be held.
        var token = FencingToken!.Value + (Spec.Mode == LockMode.Exclusive ? _acquisitionCount++ : 0);
        return ActiveHandle = new HeldLock(session, request, this, token);
    }

    /// <summary>Ends the current acquisition and records when the lock became idle.</summary>
    public void ReleaseHandle(long now) => (ActiveHandle, CachedSince) = (null, now);

    /// <summary>Completes the request as granted and resumes the caller.</summary>
    public void Resume(bool inline)
    {
        if (inline) _completion.TrySetResult((true, null));
        else CompleteOnPool((true, null));
    }

    /// <summary>Completes the request as rejected. A null rejection means that the session ended.</summary>
    public void Reject(LockRefused? refused) => CompleteOnPool((false, refused));

    private void CompleteOnPool((bool IsGranted, LockRefused? Refused) result) =>
        ThreadPool.UnsafeQueueUserWorkItem(
            static state => state.Asked._completion.TrySetResult(state.Completion), (Asked: this, Completion: result), preferLocal: false);
}

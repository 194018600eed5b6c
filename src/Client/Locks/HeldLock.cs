namespace Membership.Client;

/// <summary>
/// A handle to an acquired distributed lock. The lock is held until the handle is disposed or <see cref="Lost"/> is canceled.
/// </summary>
/// <example>
/// <code>
/// await using var held = await client.Locks.AcquireAsync("orders", cancellationToken);
/// await store.WriteAsync(order, held.FencingToken, held.Lost);
/// </code>
/// </example>
public sealed class HeldLock : IHeldLock
{
    /// <summary>The maximum size of <see cref="Value"/> in bytes.</summary>
    public const int ValueBytesMax = 256;

    private readonly LockSession _session;
    private readonly ulong _requestNumber;
    private LockTelemetry.Hold? _measurement;
    private HeldLock? _first;   // The first lock of the same unit of work, which has the flag below for all of them.
    private volatile bool _isLossHandled;

    internal HeldLock(LockSession session, ulong request, ClientLockEntry entry, ulong token) =>
        (_session, _requestNumber, Entry, Token) = (session, request, entry, token);

    /// <summary>The name of the lock.</summary>
    public string Name => Entry.Spec.Name;

    /// <summary>
    /// The fencing token: greater than the token of every earlier holder in a conflicting mode, even after all nodes restart. Send it with
    /// every external write. A store that rejects tokens lower than the highest it has seen is safe even from a paused process that does
    /// not yet know it has lost the lock.
    /// </summary>
    /// <remarks>
    /// Tokens exceed 2^53. Send and store them as 64-bit integers or as strings: JavaScript, Lua and many JSON parsers round such
    /// numbers, so that successive tokens compare as equal and a stale writer is accepted.
    /// </remarks>
    public ulong FencingToken
    {
        get
        {
            MarkLossHandled();
            return Token;
        }
    }

    /// <summary>
    /// A token that is canceled when the lock is lost or the client is disposed. Stop the protected work when it fires. The loss is
    /// detected on this process's own clock, before another client can acquire the lock. Releasing the lock does not cancel the token.
    /// </summary>
    /// <remarks>
    /// Each lock has its own token, so a slow callback does not delay the notification for other locks. Cancellation does not depend on the
    /// thread pool; callbacks run on SDK threads. An exception from a callback is reported through <see cref="ClientTelemetry"/>.
    /// </remarks>
    public CancellationToken Lost
    {
        get
        {
            MarkLossHandled();
            return _session.GetLostToken(_requestNumber, this);
        }
    }

    /// <summary>
    /// Whether the lock is held at this instant. It checks the lease against the clock, so it is correct even right after a process pause.
    /// The lock can be lost at any time after the check. To prove that the lock was held at some moment, take the timestamp first and then
    /// read this property.
    /// </summary>
    public bool IsHeld
    {
        get
        {
            if (_session.IsHeld(_requestNumber, this)) return true;
            if (IsLost) MarkLossHandled();
            return false;
        }
    }

    /// <summary>
    /// The value last stored with <see cref="Write"/>. Empty if none was stored since the lock last had no holder or waiter.
    /// </summary>
    public ReadOnlyMemory<byte> Value => Entry.Value;

    /// <summary>
    /// Whether <see cref="Value"/> may be stale, because an exclusive holder was lost after it was written and may have been about to
    /// update it.
    /// </summary>
    public bool IsValueInDoubt => Entry.IsValueInDoubt;

    /// <summary>The remaining time for which the lock is guaranteed to be held, or zero if it is not held.</summary>
    internal TimeSpan RemainingLease => _session.GetRemainingLease(_requestNumber, this);

    /// <summary>The internal error that ended the lock's session. Null if the session is active or ended for another reason.</summary>
    internal MembershipException? InternalError => _session.Failure is { Reason: MembershipReason.Internal } failure ? failure : null;

    internal ClientLockEntry Entry { get; }

    /// <summary>The value of <see cref="FencingToken"/>, for uses that protect no work.</summary>
    internal ulong Token { get; }

    /// <summary>The loss notifications, created on first use. Guarded by the session's lock.</summary>
    internal LockLossSignals? LossSignals { get; set; }

    /// <summary>Whether the lock was lost, as opposed to released.</summary>
    internal bool IsLost => _session.HasLostLock(_requestNumber, this);

    /// <summary>
    /// Stores a value for the lock's next holder; anyone can see it with <see cref="LockClient.ListAsync"/>. The value is kept while the
    /// lock has a holder or waiter. Not allowed on a reader lock.
    /// </summary>
    /// <param name="value">The value, at most <see cref="ValueBytesMax"/> bytes.</param>
    /// <exception cref="MembershipException">The lock was lost or released.</exception>
    public void Write(ReadOnlySpan<byte> value)
    {
        if (value.Length > ValueBytesMax) throw new ArgumentException($"a lock value must be at most {ValueBytesMax} bytes", nameof(value));
        if (Entry.Spec.Mode != V1.LockMode.Exclusive)
            throw new InvalidOperationException($"{Name} is held as a reader lock, so its value cannot be written");
        if (!TryWrite(value.ToArray())) throw CreateNotHeldException();
    }

    /// <summary>
    /// Opens the checkpoint that has this lock's name, creating it if needed. From then on, no earlier holder can change it. Unlike
    /// <see cref="Value"/>, it survives a restart of all nodes. Not allowed on a reader lock or a semaphore.
    /// </summary>
    /// <exception cref="CheckpointException">The lock is no longer held, or checkpoints are full or unavailable.</exception>
    public Task<IHeldCheckpoint> OpenCheckpointAsync(CancellationToken cancellationToken = default) =>
        Entry.Spec is { Mode: V1.LockMode.Exclusive, SemaphoreSlots: <= 1 }
            ? HeldCheckpoint.OpenAsync(_session.Checkpoints, this, cancellationToken)
            : throw new InvalidOperationException($"{Name} is not held exclusively, so its checkpoint cannot be opened");

    /// <summary>
    /// Acquires an additional lock for the same unit of work, with deadlock detection. If the wait would close a cycle, the last requester
    /// gets an exception and should release its locks and retry. If all names are known in advance,
    /// <see cref="LockClient.AcquireAsync(IReadOnlyCollection{string}, CancellationToken)"/> avoids deadlocks altogether.
    /// </summary>
    /// <param name="name">The lock name, 1 to 255 bytes of UTF-8.</param>
    /// <param name="cancellationToken">Cancels the wait for the lock.</param>
    /// <exception cref="MembershipException">Waiting would deadlock (error code <c>LOCK_DEADLOCK</c>), or this lock was lost.</exception>
    public Task<HeldLock> AcquireAlsoAsync(string name, CancellationToken cancellationToken = default) =>
        TryAcquireAlsoAsync(name, noWait: false, cancellationToken)!;   // Only a no-wait request returns null.

    /// <summary>Acquires an additional lock with deadlock detection, or throws when the timeout has passed.</summary>
    /// <inheritdoc cref="LockClient.AcquireAsync(string, TimeSpan, CancellationToken)"/>
    public async Task<HeldLock> AcquireAlsoAsync(string name, TimeSpan timeout, CancellationToken cancellationToken = default) =>
        await LockTimeout.TryAcquireAsync((noWait, token) => TryAcquireAlsoAsync(name, noWait, token), timeout, _session.Clock,
            cancellationToken).ConfigureAwait(false)
        ?? throw LockTimeout.CreateException(name, timeout);

    /// <summary>
    /// Releases the lock and returns immediately. By default the client caches the lock until another client requests it, so that
    /// reacquiring it needs no message.
    /// </summary>
    /// <exception cref="MembershipException">
    /// The lock was lost (error code <c>LOCKS_LOST</c>), and the program has read neither <see cref="Lost"/> nor
    /// <see cref="FencingToken"/>, nor learned of the loss from another member. The lock is released all the same.
    /// </exception>
    public ValueTask DisposeAsync() => Release() ? ValueTask.CompletedTask : ReportUnhandledLoss();

    void IHeldLock.Write(ReadOnlyMemory<byte> value) => Write(value.Span);

    async Task<IHeldLock> IHeldLock.AcquireAlsoAsync(string name, CancellationToken cancellationToken) =>
        await AcquireAlsoAsync(name, cancellationToken).ConfigureAwait(false);

    async Task<IHeldLock> IHeldLock.AcquireAlsoAsync(string name, TimeSpan timeout, CancellationToken cancellationToken) =>
        await AcquireAlsoAsync(name, timeout, cancellationToken).ConfigureAwait(false);

    /// <summary>Releases the lock without blocking or throwing. Returns false if it had been lost.</summary>
    internal bool Release()
    {
        if (_measurement is not null) EndMeasurement(IsLost);
        return _session.Release(_requestNumber, this);
    }

    /// <summary>Returns a failed task for a lost lock, unless the program deals with the loss of its unit of work.</summary>
    internal ValueTask ReportUnhandledLoss()
    {
        if ((_first ?? this)._isLossHandled) return ValueTask.CompletedTask;
        MarkLossHandled();
        return ValueTask.FromException(CreateLostException(Name));
    }

    /// <summary>Describes a loss that the program has not noticed.</summary>
    internal MembershipException CreateLostException(string name) =>
        new(
            MembershipReason.NotPossibleNow,
            $"Lock {name} was lost before it was released, so another client may have held it at the same time. "
            + "Pass its loss token to the work, or its fencing token to the storage.",
            _session.Failure)
        { ErrorCode = DaemonErrorCodes.LocksLost };

    /// <summary>Adds the lock to another's unit of work. All its locks are lost together, so one token covers them all.</summary>
    internal void JoinWorkOf(HeldLock other) => _first = other._first ?? other;

    /// <summary>Records that the program watches for a loss, is fenced against it, or has learned of it.</summary>
    internal void MarkLossHandled() => (_first ?? this)._isLossHandled = true;

    internal void BeginMeasurement(LockTelemetry.Hold measurement)
    {
        _measurement = measurement;
        if (IsLost) EndMeasurement(isLost: true);
    }

    internal void EndMeasurement(bool isLost) => Interlocked.Exchange(ref _measurement, null)?.End(isLost);

    /// <summary>Creates a token like <see cref="Lost"/> that callbacks registered on <see cref="Lost"/> cannot delay.</summary>
    internal CancellationToken CreateIndependentLostToken()
    {
        var source = new CancellationTokenSource();
        return TryCancelOnLoss(source) ? source.Token : new CancellationToken(canceled: true);
    }

    /// <summary>Arranges for the source to be canceled when this lock is lost. Returns false if it is already lost.</summary>
    internal bool TryCancelOnLoss(CancellationTokenSource source)
    {
        MarkLossHandled();
        return _session.TryCancelOnLoss(_requestNumber, this, source);
    }

    /// <summary>Writes a valid value. Returns false if the lock is no longer held.</summary>
    internal bool TryWrite(byte[] value) => _session.WriteLockValue(_requestNumber, this, value);

    /// <summary>Declares that other processes work under this lock. See <see cref="LockSession.HasDependents"/>.</summary>
    internal void DeclareDependents() => _session.HasDependents = true;

    private async Task<HeldLock?> TryAcquireAlsoAsync(string name, bool noWait, CancellationToken cancellationToken)
    {
        LockClient.ValidateName(name);
        if (!IsHeld) throw CreateNotHeldException();
        var spec = new LockRequestSpec(name, V1.LockMode.Exclusive)
        {
            NoWait = noWait,
            ParentRequest = Entry.Spec.ParentRequest > 0 ? Entry.Spec.ParentRequest : _requestNumber,
        };
        var acquiring = LockTelemetry.IsEnabled
            ? LockTelemetry.MeasureAsync([spec], RequestAlsoAsync, cancellationToken)
            : RequestAlsoAsync([spec], cancellationToken);
        var added = (await acquiring.ConfigureAwait(false))?[0];
        added?.JoinWorkOf(this);
        return added;
    }

    private async Task<IReadOnlyList<HeldLock>?> RequestAlsoAsync(IReadOnlyList<LockRequestSpec> specs, CancellationToken cancellationToken)
    {
        var outcome = await _session.AcquireAsync(specs, cancellationToken).ConfigureAwait(false);
        if (specs[0].NoWait && outcome.Refused is { Reason: V1.LockRefusal.Busy }) return null;
        return outcome.Refused is { } refused
            ? throw LockClient.CreateRejectionException(specs[0].Name, refused)
            : outcome.Held ?? throw CreateNotHeldException();
    }

    private MembershipException CreateNotHeldException()
    {
        if (IsLost) MarkLossHandled();   // A second exception from the disposal would replace this one.
        return new(MembershipReason.NotPossibleNow, $"Lock {Name}: this client no longer holds it.");
    }
}

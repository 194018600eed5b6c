using Google.Protobuf;
using Membership.V1;

namespace Membership.Client;

/// <summary>All locks of one client, and the single lease that covers them.</summary>
/// <remarks>
/// The lease is renewed while there are locks or pending requests. An expired lease is never revived: the session ends and all its locks
/// are lost. The daemon ends an unused session. A released lock is cached until another client requests it or it has been idle for a while.
/// The next local acquire then needs no message and gets a higher token, as long as the grant allows another acquisition. Migration between
/// daemons is in LockSession.Migration.cs, and the reclaiming of locks under a long lease in LockSession.Restart.cs.
/// </remarks>
internal sealed partial class LockSession : IAsyncDisposable
{
    /// <summary>The maximum number of idle cached locks. Further ones are released to the daemon.</summary>
    private const int CachedLocksMax = 1000;

    private static readonly TimeSpan CacheIdleTimeout = TimeSpan.FromSeconds(10);

    private readonly Lock _gate = new();
    private readonly MembershipClientOptions _options;
    private readonly TimeProvider _time;
    private readonly LockDaemons _daemons;
    private readonly Dictionary<ulong, ClientLockEntry> _locks = [];
    private readonly Dictionary<(string Name, LockMode Mode), ulong> _cachedLocks = [];
    private readonly List<ClientLockEntry> _grantsToResume = [];   // Newly granted requests whose callers must be resumed.
    private readonly LockRequestNumberGenerator _requestNumbers = new();
    private readonly SlotConflicts _slotConflicts = new();
    private readonly CancellationTokenSource _leaseExpiry;   // Fires when the lease expires.
    private readonly ChosenLeaseTerms _chosenLease;
    private readonly LockHello _hello;
    private LockSessionCall _call;
    private long _leaseStartedAt;        // The send timestamp of the latest renewal that got a response.
    private TimeSpan _leaseDuration;      // The lease duration, counted from that timestamp.
    private TimeSpan _renewalInterval = LeaseRenewalInterval.Minimum;
    private Task _lostCallbacks = Task.CompletedTask;
    private int _grantedLockCount;
    private bool _hasEnded;
    private bool _isClosing;
    private bool _wasClosedInTime;   // The application disposed the client while the lease was valid.
    private bool _awaitsCoverage;   // A grant waits for the chosen lease.

    /// <param name="daemons">The daemons that can host the session.</param>
    /// <param name="options">The client's options.</param>
    /// <param name="guardProcessId">A child process that supervises work under the locks, or 0.</param>
    public LockSession(LockDaemons daemons, MembershipClientOptions options, int guardProcessId = 0)
    {
        (_daemons, _options, _time, _chosenLease) = (daemons, options, options.TimeProvider, new ChosenLeaseTerms(options));
        _hello = new LockHello { Client = options.CreateIdentity(), GuardPid = (uint)guardProcessId, StartTicks = OwnProcess.StartTicks };
        (_hello.ExplicitClose, _hello.DefaultLeaseMs) = (true, options.DefaultLeaseMilliseconds);
        if (options.LockLease is not null) _hello.LeaseMs = options.LeaseMilliseconds;
        _leaseExpiry = new CancellationTokenSource(Timeout.InfiniteTimeSpan, TimerThread.ForBlockingCallbacks(_time));
        _internalErrors = new InternalErrorRetryBudget(options);
        _leaseExpiry.Token.UnsafeRegister(static session => ((LockSession)session!).Terminate(null), this);
        InitialDaemonIndex = _daemons.CurrentIndex;
        lock (_gate)
        {
            _call = OpenCall(TimeSpan.Zero);
            _call.Send(new HoldRequest { Hello = _hello });
        }
    }

    /// <summary>Whether the session has ended, so that the next acquire needs a new one.</summary>
    public bool HasEnded
    {
        get
        {
            lock (_gate) return _hasEnded;
        }
    }

    /// <summary>The client's clock.</summary>
    public TimeProvider Clock => _time;

    /// <summary>The checkpoints of the client that owns this session.</summary>
    public required ICheckpointClient Checkpoints { get; init; }

    /// <summary>The index of the daemon on which the session was opened. See <see cref="LockDaemons.CurrentIndex"/>.</summary>
    public int InitialDaemonIndex { get; }

    /// <summary>Whether the daemon has responded on the current call, or has announced its restart.</summary>
    public bool WasConnected => _call.WasConnected || HasRestartLease;

    /// <summary>Whether any daemon has responded to this session.</summary>
    public bool HasEverConnected { get; private set; }

    /// <summary>The error that ended the call. Null if the call is active or ended without an error.</summary>
    public MembershipException? Failure { get; private set; }

    /// <summary>
    /// Requests locks and waits until all are granted. If one is rejected or the wait is canceled, releases all of them, including any
    /// granted later.
    /// </summary>
    public async Task<LockOutcome> AcquireAsync(IReadOnlyList<LockRequestSpec> specs, CancellationToken cancellationToken)
    {
        var wanted = new (ulong Request, ClientLockEntry Entry)[specs.Count];
        lock (_gate)
        {
            if (_hasEnded) return default;
            if (specs is [var only] && TryAcquireCached(only) is { } cached) return new LockOutcome([cached], null);
            if (specs[0].ParentRequest > 0) MarkInUse(specs[0].ParentRequest);
            for (var i = 0; i < wanted.Length; i++)
            {
                var spec = i == 0 ? specs[0] : specs[i] with { ParentRequest = wanted[0].Request };
                // Release the cached lock first, or the request would wait for itself.
                if (_cachedLocks.TryGetValue((spec.Name, spec.Mode), out var own)) ReleaseToDaemon(own);
                var request = _requestNumbers.Next(spec);
                wanted[i] = (request, _locks[request] = new ClientLockEntry(spec));
            }

            // Sent under the gate, or a migration that completes in between would send the request too.
            Send(CreateAcquireRequest(wanted));
        }

        try
        {
            foreach (var (_, entry) in wanted)
            {
                var (isGranted, refused) = await entry.Completion.WaitAsync(cancellationToken).ConfigureAwait(false);
                if (isGranted) continue;
                ReleaseToDaemon(wanted.Select(static one => one.Request));
                return new LockOutcome(null, refused);
            }
        }
        catch (OperationCanceledException)
        {
            ReleaseToDaemon(wanted.Select(static one => one.Request));
            throw;
        }

        // The holders are set, because only this caller can release them.
        return new LockOutcome(Array.ConvertAll(wanted, static one => one.Entry.ActiveHandle!), null);
    }

    /// <summary>Releases a lock. Returns false if it had been lost, other than by the disposal of the client.</summary>
    public bool Release(ulong request, HeldLock held)
    {
        lock (_gate)
        {
            if (!IsHolder(request, held)) return true;
            if (_hasEnded) return _wasClosedInTime;
            var (entry, isInTime) = (held.Entry, RemainingLease > TimeSpan.Zero);
            entry.ReleaseHandle(_time.GetTimestamp());
            if (entry.IsWantedByOtherClient || !IsCacheable(entry.Spec) || !entry.CanReacquire || _cachedLocks.Count >= CachedLocksMax
                || entry.Coverage != LockCoverage.Unspecified || !_cachedLocks.TryAdd((entry.Spec.Name, entry.Spec.Mode), request))
                ReleaseToDaemon(request);
            return isInTime;
        }
    }

    /// <summary>Writes the lock's value. Returns false if the handle no longer holds the lock.</summary>
    public bool WriteLockValue(ulong request, HeldLock held, byte[] value)
    {
        lock (_gate)
        {
            if (!IsHeld(request, held)) return false;
            (held.Entry.Value, held.Entry.IsValueInDoubt, held.Entry.HasWrittenValue) = (value, false, true);
            WriteLockValue(request, held.Entry);
            return true;
        }
    }

    public bool IsHeld(ulong request, HeldLock held)
    {
        lock (_gate) return !_hasEnded && RemainingLease > TimeSpan.Zero && IsHolder(request, held);
    }

    public TimeSpan GetRemainingLease(ulong request, HeldLock held)
    {
        lock (_gate)
        {
            var left = IsHeld(request, held) ? RemainingLease : TimeSpan.Zero;
            // A restart lease ends early when the daemon returns, so the application must not plan with it.
            return _restart is { IsChosenLease: false } restart && left > restart.OrdinaryDuration ? restart.OrdinaryDuration : left;
        }
    }

    /// <summary>Returns whether the handle lost its lock without having released it.</summary>
    public bool HasLostLock(ulong request, HeldLock held)
    {
        lock (_gate) return (_hasEnded || RemainingLease <= TimeSpan.Zero) && IsHolder(request, held);
    }

    /// <summary>Returns the handle's loss token. See <see cref="HeldLock.Lost"/>.</summary>
    public CancellationToken GetLostToken(ulong request, HeldLock held)
    {
        lock (_gate)
        {
            var known = held.LossSignals?.LostTokenIfCreated;
            if (!IsHolder(request, held)) return known ?? CancellationToken.None;   // The lock was released.
            if (!_hasEnded) return known ?? (held.LossSignals ??= new LockLossSignals()).CreateLostToken();

            // Tokens are cancelled on several threads. A caller that has seen the loss of one lock must see that of all.
            return known is { IsCancellationRequested: true } cancelled ? cancelled : new CancellationToken(true);
        }
    }

    /// <summary>Registers a source to cancel when the lock is lost. See <see cref="HeldLock.TryCancelOnLoss"/>.</summary>
    public bool TryCancelOnLoss(ulong request, HeldLock held, CancellationTokenSource source)
    {
        lock (_gate)
        {
            if (!IsHolder(request, held)) return true;   // A released lock is never lost.
            if (!_hasEnded) (held.LossSignals ??= new LockLossSignals()).Add(source);
            return !_hasEnded;
        }
    }

    /// <summary>
    /// Finds this session's entry in the cluster's lock list by matching fencing tokens, its only identification there. Returns null if it
    /// holds none of the locks.
    /// </summary>
    public V1.LockPlace? FindOwnEntry(IEnumerable<LockStatus> locks)
    {
        lock (_gate)
        {
            var own = _locks.Values.Where(static entry => entry.IsGranted)
                .Select(static entry => (entry.Spec.Name, entry.FencingToken))
                .ToHashSet();
            return locks.SelectMany(status => status.Holders.Where(holder => own.Contains((status.Name, holder.Token)))).FirstOrDefault();
        }
    }

    /// <summary>Returns the names of the elections in which this session is the leader or a candidate.</summary>
    public HashSet<string> GetElectionNames()
    {
        lock (_gate) return [.. _locks.Values.Where(static entry => entry.Spec.IsElection).Select(static entry => entry.Spec.Name)];
    }

    /// <summary>Cancels all work under the locks, releases them, and waits for the daemon to acknowledge.</summary>
    public async ValueTask DisposeAsync()
    {
        await WaitForRestartAsync().ConfigureAwait(false);
        LockSessionCall last;
        TimeSpan left;
        bool isInUse;
        bool endsLease;
        lock (_gate)
        {
            endsLease = !_hasEnded && _daemons.Count > 1 && _chosenLease.MayBlockOthers;
            (last, left, isInUse, _isClosing) =
                (_call, RemainingLease, _locks.Values.Any(static entry => entry.ActiveHandle is not null), true);
            _wasClosedInTime = !_hasEnded && left > TimeSpan.Zero;
        }

        if (left > Delays.ClampDelay(_options.CallTimeout)) left = Delays.ClampDelay(_options.CallTimeout);

        // No other client may get the locks until all local loss callbacks have finished or the lease has expired.
        var lossCallbacks = MarkAllLost(null);
        if (left > TimeSpan.Zero) await lossCallbacks.WaitAsync(left, _time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (isInUse && left > ReleaseGracePeriod) await Task.Delay(ReleaseGracePeriod, TimeProvider.System).ConfigureAwait(false);
        var isGraceful = lossCallbacks.IsCompleted;
        if (isGraceful) last.CloseGracefully();
        else last.Abort();   // A callback is still running. Abort the call, so that the locks are freed only when the lease expires.
        await last.ReaderCompletion.WaitAsync(_options.CallTimeout, _time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        AbortCalls();
        await last.WriterCompletion.ConfigureAwait(false);
        if (endsLease && isGraceful) await _chosenLease.EndAtAllDaemonsAsync(_daemons).ConfigureAwait(false);
        if (_warmUp is { } preparing)
            await preparing.WaitAsync(_options.CallTimeout, _time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _leaseExpiry.Dispose();
    }

    /// <summary>
    /// A real-time grace period before the release, for code that checked its lock just before the session ended and acts just after.
    /// </summary>
    private static readonly TimeSpan ReleaseGracePeriod = TimeSpan.FromMilliseconds(20);

    private TimeSpan RemainingOrdinaryLease => _leaseDuration - _time.GetElapsedTime(_leaseStartedAt);

    private TimeSpan RemainingLease =>
        RemainingOrdinaryLease is var ordinary && _chosenLease.Remaining is var chosen && chosen > TimeSpan.Zero && chosen > ordinary
            ? chosen
            : ordinary;

    /// <summary>Handles a response from the daemon. Returns a newly granted request that the caller must resume, or null.</summary>
    public IResumableWaiter? HandleResponse(LockSessionCall call, HoldResponse response)
    {
        lock (_gate)
        {
            if (call == _previousCall && response.Time is { } time) AcceptLeaseFromPreviousDaemon(time);
            if (call != _call) return null;   // Ignore all other responses from a previous daemon.
            HasEverConnected = true;
            if (response.Time is { Session.Length: > 0 } renamed) call.SessionName = renamed.Session;
        }

        switch (response.MessageCase)
        {
            case HoldResponse.MessageOneofCase.Restarting: AcceptRestartLease(response.Restarting); break;
            case HoldResponse.MessageOneofCase.Time when HasRestartLease: ReplaceRestartLease(response.Time); break;
            case HoldResponse.MessageOneofCase.Resumed when HasRestartLease: OnReclaimed(); break;
            case HoldResponse.MessageOneofCase.Time: OnLeaseRenewed(response.Time); break;
            case HoldResponse.MessageOneofCase.Granted: OnGranted(response.Granted); break;
            case HoldResponse.MessageOneofCase.Refused: OnRejected(response.Refused); break;
            case HoldResponse.MessageOneofCase.SlotConflict: _slotConflicts.Warn(response.SlotConflict, _options); break;
            case HoldResponse.MessageOneofCase.Wanted: OnWantedByOtherClient(response.Wanted.Request); break;
            case HoldResponse.MessageOneofCase.Resumed: CompleteMigration(); break;
            case HoldResponse.MessageOneofCase.Unlisted: ListHeldLocks(); break;
            case HoldResponse.MessageOneofCase.Leaving: PrepareMigration(); break;
            default: break;   // An unknown response from a newer daemon.
        }

        lock (_gate)
        {
            if (_grantsToResume.Count == 0) return null;
            var first = _grantsToResume[0];
            foreach (var other in _grantsToResume.Skip(1)) other.Resume(inline: false);
            _grantsToResume.Clear();
            return first;
        }
    }

    /// <summary>Handles a call that ended because the connection was lost or the daemon ended the session.</summary>
    public void OnCallEnded(LockSessionCall call, MembershipException failure)
    {
        lock (_gate)
        {
            if (call == _nextCall)
            {
                OpenCallToNextDaemon(_untriedDaemonCount);
                return;
            }

            if (call != _call || TryReclaim(failure)) return;
        }

        if (failure.ErrorCode == DaemonErrorCodes.LocksLost || ShouldGiveUp(failure) || !TryMigrate()) Terminate(failure);
    }

    /// <summary>Returns the time until the next lease renewal: zero if it is due now, or infinite if no lease is needed.</summary>
    public TimeSpan GetTimeUntilRenewal(LockSessionCall call, long lastRenewalAt)
    {
        lock (_gate)
        {
            var needsLease = _resumedLocks is null ? _locks.Count > 0 : _restart is { IsReclaimed: true };
            if (call != _call || _hasEnded || !needsLease) return Timeout.InfiniteTimeSpan;
            var left = (_awaitsCoverage ? ChosenLeaseTerms.CoveragePollInterval : _renewalInterval) - _time.GetElapsedTime(lastRenewalAt);
            if (lastRenewalAt != 0 && left > TimeSpan.Zero) return left;
            EvictIdleLocks();

            // Half the lease has passed without a response, so the daemon is frozen or unreachable. Try another one.
            var isSilent = lastRenewalAt != 0 && _grantedLockCount > 0 && _restart is null && RemainingLease > TimeSpan.Zero
                && RemainingOrdinaryLease < _leaseDuration / 2;
            return isSilent && (TryReclaimElsewhere() || TryMigrate()) ? Timeout.InfiniteTimeSpan : TimeSpan.Zero;
        }
    }

    /// <summary>Sends a request, except during a migration, after which <see cref="CompleteMigration"/> resends the whole state.</summary>
    private void Send(HoldRequest request)
    {
        lock (_gate)
        {
            if (_resumedLocks is null) _call.Send(request);
        }
    }

    private void SendLockInUse(ulong request) => Send(new HoldRequest { Use = new LockUse { Request = request } });

    private void SendRelease(ulong request) => Send(new HoldRequest { Release = new LockRelease { Request = request } });

    private void WriteLockValue(ulong request, ClientLockEntry entry)
    {
        entry.NeedsValueResend = false;
        Send(new HoldRequest { Write = new LockWrite { Request = request, Value = ByteString.CopyFrom(entry.Value.Span) } });
    }

    private void OnLeaseRenewed(LockTime time)
    {
        lock (_gate)
        {
            if (_hasEnded) return;
            // After an expiry, other clients may hold the locks, so a late renewal must not revive them.
            var hasExpired = _grantedLockCount > 0 && RemainingLease <= TimeSpan.Zero;
            if (!hasExpired)
            {
                (_leaseStartedAt, _leaseDuration) = ((long)time.Sent, TimeSpan.FromMilliseconds(time.RunMs));
                _renewalInterval = LeaseRenewalInterval.ForLease(_leaseDuration);
                (var isCovered, _awaitsCoverage) = (_chosenLease.Renew(time), false);
                foreach (var (request, entry) in _locks)
                {
                    if (isCovered) entry.Coverage = LockCoverage.Covered;
                    TryActivateGrant(request, entry);
                    if (entry.NeedsValueResend) WriteLockValue(request, entry);
                }

                if (_grantedLockCount > 0) ScheduleLeaseExpiry();
                return;
            }
        }

        Terminate(null);
    }

    private void OnGranted(LockGranted granted)
    {
        lock (_gate)
        {
            _resumedLocks?.Add(granted.Request);
            if (!_locks.TryGetValue(granted.Request, out var entry))
            {
                // The lock was released while the grant was in flight, and this daemon may have missed the release.
                SendRelease(granted.Request);
                return;
            }

            if (entry.IsGranted) return;   // A new daemon is confirming an existing grant.
            entry.RecordGrant(granted, _time.GetTimestamp());
            TryActivateGrant(granted.Request, entry);
        }
    }

    /// <summary>
    /// Hands a granted lock to its caller once the lease has enough time left. With the remainder of an old lease, after a slow client or
    /// daemon, the lock would be lost immediately.
    /// </summary>
    private void TryActivateGrant(ulong request, ClientLockEntry entry)
    {
        if (_hasEnded || _leaseExpiry.IsCancellationRequested || entry.IsGranted || entry.FencingToken is null) return;
        if (_restart is not null) return;   // No new work starts under a restart lease.
        if (entry.Coverage == LockCoverage.Pending && _time.GetElapsedTime(entry.GrantedAt) < ChosenLeaseTerms.CoverageTimeout)
        {
            _awaitsCoverage = true;
            _call.WakeWriter();
            return;
        }

        var (isCovered, left) = (entry.Coverage == LockCoverage.Covered, RemainingOrdinaryLease);
        if (!(isCovered && _chosenLease.IsFresh)
            && (left <= _renewalInterval || (left < _leaseDuration / 2 && _leaseStartedAt < entry.GrantedAt)))
            return;
        if (entry.Coverage == LockCoverage.Pending) _chosenLease.WarnOfLack("too few nodes have stored it on disk");
        if (!isCovered) _chosenLease.Discard();
        entry.IsGranted = true;
        entry.CreateHandle(this, request);
        if (_grantedLockCount++ == 0 || entry.Coverage != LockCoverage.Unspecified) ScheduleLeaseExpiry();
        _warmUp ??= BackgroundWork.Start(_daemons.WarmUpNextAsync);
        _grantsToResume.Add(entry);
    }

    private void ScheduleLeaseExpiry() =>
        _leaseExpiry.CancelAfter(RemainingLease is var left && left > TimeSpan.Zero ? left : TimeSpan.Zero);

    private bool IsHolder(ulong request, HeldLock held) => _locks.TryGetValue(request, out var entry) && entry.ActiveHandle == held;

    private HoldRequest CreateAcquireRequest((ulong Request, ClientLockEntry Entry)[] wanted) =>
        wanted is [var only]
            ? new HoldRequest { Acquire = ToLockAcquire(only) }
            : new HoldRequest { AcquireAll = new LockAcquireAll { Locks = { wanted.Select(ToLockAcquire) } } };

    private LockAcquire ToLockAcquire((ulong Request, ClientLockEntry Entry) one) =>
        one.Entry.Spec.ToRequest(one.Request, IsCacheable(one.Entry.Spec));

    private void OnRejected(LockRefused refused)
    {
        ClientLockEntry? entry;
        lock (_gate)
        {
            if (!_locks.TryGetValue(refused.Request, out entry)) return;
            if (entry.FencingToken is not null)
            {
                // The lock is already granted, so the rejection is for a later request about it, such as a value write.
                entry.NeedsValueResend = entry.HasWrittenValue;
                return;
            }

            _locks.Remove(refused.Request);
        }

        entry.Reject(refused);
    }

    /// <summary>
    /// Ends the session and loses all locks. The daemon is not notified, and frees the locks once it is sure that the lease has expired.
    /// </summary>
    private void Terminate(MembershipException? failure)
    {
        bool givesUp;
        lock (_gate) givesUp = !_hasEnded && !HasDependents && _locks.Count > 0 && _chosenLease.MayBlockOthers;
        var lossCallbacks = MarkAllLost(failure);   // Not awaited: application callbacks must not block this thread.
        AbortCalls();
        if (givesUp) _ = BackgroundWork.Start(() => _chosenLease.GiveUpAsync(lossCallbacks, _daemons));
    }

    /// <summary>Marks all locks as lost. The returned task completes when all loss callbacks have finished.</summary>
    private Task MarkAllLost(MembershipException? failure)
    {
        List<ClientLockEntry> waiting;
        List<HeldLock> inUse;
        HashSet<CancellationTokenSource> lost;
        lock (_gate)
        {
            if (_hasEnded) return _lostCallbacks;
            (_hasEnded, Failure) = (true, failure ?? _restart?.Outage);
            _restart?.Ended.TrySetResult();
            waiting = [.. _locks.Values.Where(static entry => !entry.IsGranted)];
            lost = [.. _locks.Values.SelectMany(static entry => entry.ActiveHandle?.LossSignals?.Sources ?? [])];
            _lostCallbacks = CallbackThreads.BeginCancel(lost);
            inUse = [.. _locks.Values.Select(static entry => entry.ActiveHandle).OfType<HeldLock>()];
        }

        CallbackThreads.WaitUntilCancelled(lost);   // Wait outside the lock, because the callbacks take it.
        foreach (var entry in waiting) entry.Reject(null);
        foreach (var held in inUse) held.EndMeasurement(isLost: !_isClosing);
        return _lostCallbacks;
    }
}

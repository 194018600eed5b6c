namespace Membership.Client.Replicas;

/// <summary>Runs a <see cref="ReplicaCore"/>. Each input is handled on the thread that brings it, under one lock.</summary>
/// <remarks>
/// A lone write is sent by its caller, and confirmed, applied and completed by the threads that read the sessions, so it needs no thread
/// of the pool. <see cref="StateDriver{TState, TResult}"/> adds the application's state.
/// </remarks>
internal abstract class ReplicaDriver : IReplicaEffects, IResumableWaiter, IAsyncDisposable
{
    private readonly MembershipClient _client;
    private readonly ReplicaSession _session;
    private readonly ReplicaCheckpoint _checkpoint;
    private readonly ConditionWaiters _waiters = new();
    private readonly CancellationTokenSource _stopping = new();
    private readonly CancellationToken _stopped;
    private readonly bool _awaitsDaemon;
    private ITimer? _timer;
    private ITimer? _leaseWaitTimer;
    private long _tickedAt;
    private Task? _shutdown;
    private bool _mayBeListed;
    private long? _newGeneration;   // reported once the application can read it
    private (ReplicaPhase Phase, string Text)? _obstacle;

    protected ReplicaDriver(
        MembershipClient client, string name, ReplicaOptions options, bool awaitsDaemon, string stateType, KeyOfCommand? keyOf,
        Func<byte[]>? createFirstCommand)
    {
        ArgumentNullException.ThrowIfNull(client);
        ReplicaNames.Validate(name);
        options.Validate();
        var self = new ReplicaEntry(new ReplicaId(~Random.Shared.NextInt64()), options.Format, options.MinimumReplicas, new("", 0));
        (_client, Name, _awaitsDaemon, _stopped) = (client, name, awaitsDaemon, _stopping.Token);
        var freshReads = keyOf is null ? null : new FreshReads(keyOf);
        var policy = new ReplicaPolicy
        {
            AbandonAfter = options.AbandonAfter,
            KeepsCopy = options.KeepCopyWhileLoading,
            UsedFormatMax = options.UsedFormatMax,
            StateType = stateType,
            Reads = freshReads,
            CreateFirstCommand = createFirstCommand,
        };
        Core = new ReplicaCore(self, policy, this);
        Reporter = new ReplicaReporter(name, options, client.Options);
        string fullName = (keyOf is null ? ReplicaNames.Prefix : ReplicaNames.CachePrefix) + name;
        _session = new ReplicaSession(this, client, self.Id, fullName);
        _checkpoint = new ReplicaCheckpoint(this, client.Checkpoints, fullName);
        Renewal = freshReads is null ? null : new ReadLeaseRenewal(this, _checkpoint, freshReads, Time);
    }

    public string Name { get; }

    public ReplicaCore Core { get; }

    public ReplicaReporter Reporter { get; }

    /// <summary>Why the replica has stopped, or null while it runs.</summary>
    public MembershipException? StopCause { get; private set; }

    public ReplicaStatus Status
    {
        get
        {
            lock (Gate)
            {
                var phase = StopCause is null ? Core.Phase : ReplicaPhase.Stopped;
                string detail = phase == ReplicaPhase.Loading && Core.Obstacle.Length > 0 ? $" {Core.Obstacle}"
                    : _obstacle is { } obstacle && obstacle.Phase == phase ? $" {obstacle.Text}"
                    : "";
                return new ReplicaStatus(
                    phase, StopCause is null && Core.IsListed, Core.Followed.Epoch.Generation.Number, Core.Known.Replicas.Length,
                    Core.Followed.Format, StopCause?.Message ?? ReplicaPhaseText.Describe(Name, phase, Core.Known, Core.Awaited) + detail);
            }
        }
    }

    public bool ExpectsWrite => LoneWrite is not null;

    protected WriteCompletions Completions { get; } = new();

    protected Lock Gate { get; } = new();

    protected TimeProvider Time => _client.Options.TimeProvider;

    /// <summary>Null unless the state is a cache.</summary>
    protected ReadLeaseRenewal? Renewal { get; }

    /// <summary>An applied write whose caller is resumed once the lock is released.</summary>
    protected IResumableWaiter? LoneWrite { get; set; }

    public void Start()
    {
        using var detached = ExecutionContext.IsFlowSuppressed() ? (AsyncFlowControl?)null : ExecutionContext.SuppressFlow();
        lock (Gate)
        {
            _client.ReplicaDrivers.Add(this);
            _tickedAt = Time.GetTimestamp();
            _timer = TimerThread.ForBlockingCallbacks(Time).CreateTimer(_ => OnTick(), null, ReplicaLimits.Tick, Timeout.InfiniteTimeSpan);
        }
        RunInBackground(_session.FollowGroupAsync);
        RunInBackground(_session.FollowQuorumAsync);
        if (Renewal is not null) RunInBackground(Renewal.RunAsync);
    }

    /// <summary>Passes an input to the core and performs its effects. Does nothing once the replica has stopped.</summary>
    public void Feed(Action<ReplicaCore> input) => Step(input)?.Resume(inline: false);

    /// <summary>Passes a message to the core. <see cref="Resume"/> follows after the last message of a response.</summary>
    public void OnMessage(Member sender, ReplicaId from, ReplicaMessage message)
    {
        lock (Gate)
        {
            try
            {
                if (StopCause is null) Core.OnMessage(sender, from, message);
            }
            catch (Exception failure)
            {
                Fail(failure);
            }
        }
    }

    public void Resume(bool inline)
    {
        if (Step(null) is not { } written) return;
        written.Resume(inline);
        Step(null)?.Resume(inline: false);   // Sends the write's confirmation, unless the caller's next write has carried it.
    }

    public void OnThreadBlocked() => Resume(inline: false);

    /// <summary>Completes when a condition holds, which is evaluated under the lock. Fails when the replica stops.</summary>
    public Task WhenAsync(Func<bool> condition, CancellationToken cancellationToken = default)
    {
        lock (Gate) return StopCause is null ? _waiters.WaitAsync(condition, cancellationToken) : Task.FromException(StopCause);
    }

    public Task WaitUntilReadyAsync(CancellationToken cancellationToken) =>
        WhenAsync(() => Core.Phase is ReplicaPhase.Active or ReplicaPhase.TooFewReplicas, cancellationToken);

    /// <summary>Whether to retry after a failure. A copy of the state is never given up because of the cluster's trouble.</summary>
    public bool CanOutlast(MembershipException failure)
    {
        lock (Gate) return Core.HasState || _awaitsDaemon || (failure.IsTransient && failure.Reason != MembershipReason.Unavailable);
    }

    /// <summary>False while the application's code keeps the replica's lock, for example in an <c>Apply</c> that hangs.</summary>
    public bool IsTicking() => Time.GetElapsedTime(Volatile.Read(ref _tickedAt)) <= ReplicaLimits.Tick * ReplicaLimits.GraceRounds;

    /// <summary>Adds a cause to the description of a phase.</summary>
    public void NoteObstacle(ReplicaPhase phase, string text)
    {
        lock (Gate) _obstacle = (phase, text);
    }

    public ValueTask DisposeAsync() => new(Stop(new MembershipException(MembershipReason.Invalid, $"State {Name} was disposed.")));

    public abstract bool Apply(ReadOnlySpan<byte> command, IReplicaWrite? own);

    public abstract void Save(OutgoingTransfer transfer, int format);

    public abstract void Load(IncomingTransfer transfer, int format);

    public abstract void SetAge(TimeSpan age);

    public abstract void Clear();

    public abstract void Release();

    public void Multicast(ReplicaMessage message) => _session.Enqueue(message);

    public void ReadRecord() => RunInBackground(_checkpoint.ReadAsync);

    public void SwapRecord(ReplicaRecord record, ulong expectedVersion)
    {
        _mayBeListed = true;
        RunInBackground(cancellationToken => _checkpoint.SwapAsync(record, expectedVersion, cancellationToken));
    }

    public void AwaitLeases(ReplicaEpoch epoch)
    {
        _leaseWaitTimer?.Dispose();
        _leaseWaitTimer = TimerThread.ForBlockingCallbacks(Time)
            .CreateTimer(_ => Feed(core => core.OnLeasesExpired(epoch)), null, ReplicaLimits.LeaseWait, Timeout.InfiniteTimeSpan);
    }

    public void Diverged() => Reporter.OnDiverged();

    public void StateLost(long generation) => _newGeneration = generation;

    /// <summary>Lets readers see the current state. Called under the lock.</summary>
    protected abstract void Publish();

    protected abstract void OnTickAsFirstReplica();

    protected abstract long GetStartTimestamp(IReplicaWrite write);

    protected void SendQueued() => _session.SendQueued();

    /// <summary>Runs work on the thread pool. Its failure stops the replica.</summary>
    protected void RunInBackground(Func<CancellationToken, Task> work) => _ = Task.Run(async () =>
    {
        try
        {
            await work(_stopped).ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            Fail(failure);
        }
    });

    private IResumableWaiter? Step(Action<ReplicaCore>? input)
    {
        IResumableWaiter? applied;
        lock (Gate)
        {
            if (StopCause is null) Advance(input);
            (applied, LoneWrite) = (LoneWrite, null);
        }
        SendQueued();
        Completions.Start();
        return applied;
    }

    private void Advance(Action<ReplicaCore>? input)
    {
        try
        {
            if (Time.GetElapsedTime(_tickedAt) > ReplicaLimits.Tick * ReplicaLimits.LateRounds)
            {
                _tickedAt = Time.GetTimestamp();
                Core.OnPaused();
            }
            if (_session.TakeSendFailure()) Core.OnSendFailed();
            input?.Invoke(Core);
            Core.Flush();
            if (Core.HasCopy) Publish();
            if (_newGeneration is { } generation) Reporter.OnStateLost(generation);
            _newGeneration = null;
            _waiters.Evaluate();
        }
        catch (Exception failure)
        {
            Fail(failure);
        }
    }

    private void OnTick()
    {
        Feed(core =>
        {
            _tickedAt = Time.GetTimestamp();
            core.OnTick();
            if (core.Phase == ReplicaPhase.Active && core.Followed.Replicas[0].Id == core.Self.Id) OnTickAsFirstReplica();
            var timeout = _client.Options.SendTimeout == Timeout.InfiniteTimeSpan ? TimeSpan.MaxValue : _client.Options.SendTimeout;
            core.Writes.Expire(
                write => Time.GetElapsedTime(GetStartTimestamp(write)) >= timeout, $"The SendTimeout has passed. {Status.Description}");
        });
        var status = Status;
        Reporter.OnTick(status);
        if (status.Phase == ReplicaPhase.Stopped) _timer?.Dispose();
        else _timer?.Change(ReplicaLimits.Tick, Timeout.InfiniteTimeSpan);
    }

    private void Fail(Exception failure)
    {
        lock (Gate)
        {
            if (StopCause is not null) return;   // Stopping has canceled the work that failed.
            var cause = new MembershipException(
                (failure as MembershipException)?.Reason ?? MembershipReason.Internal,
                $"State {Name} cannot be replicated in this process: {failure.Message}", failure);
            Reporter.OnFailure(cause.Message, failure);
            _ = Stop(cause);
        }
    }

    private Task Stop(MembershipException cause)
    {
        lock (Gate)
        {
            if (_shutdown is not null) return _shutdown;
            StopCause = cause;
            Core.Stop(cause.Reason, cause.Message);
            _waiters.Fail(cause);
            return _shutdown = BackgroundWork.Start(ShutDownAsync);
        }
    }

    private async Task ShutDownAsync()
    {
        try
        {
            await _stopping.CancelAsync().ConfigureAwait(false);
            await _session.DisposeAsync().ConfigureAwait(false);
            if (!_mayBeListed && !Core.HasState) return;
            using var limit = new CancellationTokenSource(_client.Options.CallTimeout, Time);
            await _checkpoint.RetireAsync(Core.Self.Id, limit.Token).ConfigureAwait(false);
        }
        catch (Exception failure) when (failure is MembershipException or OperationCanceledException)
        {
            Reporter.OnFailure($"State {Name} may still list this stopped replica; see mbr state show {Name}. {failure.Message}", failure);
        }
        finally
        {
            _client.ReplicaDrivers.Remove(this);
            _stopping.Dispose();
        }
    }
}

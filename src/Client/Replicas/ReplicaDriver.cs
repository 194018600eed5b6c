namespace Membership.Client.Replicas;

/// <summary>Runs a <see cref="ReplicaCore"/>. Each input is handled on the thread that brings it, under one lock.</summary>
/// <remarks>
/// A lone write is sent by its caller, and confirmed, applied and completed by the threads that read the sessions, so it needs no thread
/// of the pool. <see cref="StateDriver{TState, TResult}"/> adds the application's state, and the other file ends the replica.
/// </remarks>
internal abstract partial class ReplicaDriver : IReplicaEffects, IResumableWaiter, IAsyncDisposable
{
    /// <summary>How long <see cref="Status"/> waits for the lock, which the application's code may hold.</summary>
    private static readonly TimeSpan StatusPatience = TimeSpan.FromMilliseconds(100);

    private readonly MembershipClient _client;
    private readonly string _fullName;
    private readonly ReplicaCheckpoint _checkpoint;
    private readonly ConditionWaiters _waiters = new();
    private readonly CancellationTokenSource _stopping = new();
    private readonly CancellationToken _stopped;
    private readonly bool _awaitsDaemon;
    private volatile ReplicaSession _session;
    private volatile ReplicaStatus _status;
    private CancellationTokenSource? _connection;   // null while the replica is suspended
    private CancellationToken _disconnected;   // ends the work of the current core
    private ITimer? _timer;
    private ITimer? _leaseWaitTimer;
    private long _tickedAt;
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
        var self = new ReplicaEntry(CreateId(), options.Format, options.MinimumReplicas, new("", 0));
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
        _fullName = (keyOf is null ? ReplicaNames.Prefix : ReplicaNames.CachePrefix) + name;
        Reporter = new ReplicaReporter(name, Title, options, client.Options);
        _session = new ReplicaSession(this, client, self.Id, _fullName);
        _checkpoint = new ReplicaCheckpoint(this, client.Checkpoints, _fullName);
        Parking = new ReplicaParking(this, client, _fullName);
        _status = Describe();
        Renewal = freshReads is null ? null : new ReadLeaseRenewal(this, _checkpoint, freshReads, Time);
    }

    public string Name { get; }

    public ReplicaCore Core { get; private set; }

    public ReplicaReporter Reporter { get; }

    /// <summary>Why the replica has stopped, or null while it runs.</summary>
    public MembershipException? StopCause { get; private set; }

    /// <summary>Answers promptly even while the application's <c>Apply</c> hangs, and then shows a replica that cannot serve.</summary>
    public ReplicaStatus Status
    {
        get
        {
            if (!Gate.TryEnter(StatusPatience))
            {
                string hang = $"{Title} is blocked by the application's code, such as an Apply or a read that has not returned.";
                return IsTicking() ? _status : _status with { Phase = ReplicaPhase.Recovering, IsListed = false, Description = hang };
            }
            try
            {
                return _status = Describe();
            }
            finally
            {
                Gate.Exit();
            }
        }
    }

    public bool ExpectsWrite => LoneWrite is not null;

    /// <summary>The name that <c>mbr state</c> takes.</summary>
    protected string ShortName => ReplicaNames.GetShortName(_fullName);

    protected string Title => ReplicaNames.GetTitle(ShortName);

    protected ReplicaParking Parking { get; }

    protected WriteCompletions Completions { get; } = new();

    protected Lock Gate { get; } = new();

    protected TimeProvider Time => _client.Options.TimeProvider;

    /// <summary>Null unless the state is a cache.</summary>
    protected ReadLeaseRenewal? Renewal { get; }

    /// <summary>An applied write whose caller is resumed once the lock is released.</summary>
    protected IResumableWaiter? LoneWrite { get; set; }

    /// <summary>Starts the application's method on a thread of its own, so that it may use a stream's blocking methods.</summary>
    public static Task StartOnOwnThread(Func<Task> run) =>
        Task.Factory.StartNew(run, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default).Unwrap();

    public void Start()
    {
        using var detached = ExecutionContext.IsFlowSuppressed() ? (AsyncFlowControl?)null : ExecutionContext.SuppressFlow();
        lock (Gate)
        {
            _client.ReplicaDrivers.Add(this);
            _tickedAt = Time.GetTimestamp();
            _timer = TimerThread.ForBlockingCallbacks(Time).CreateTimer(_ => OnTick(), null, ReplicaLimits.Tick, Timeout.InfiniteTimeSpan);
            Connect();
        }
        RunInBackground(Parking.FollowDaemonAsync, _stopped);
    }

    /// <summary>Passes an input to the core and performs its effects. Does nothing once the replica has stopped.</summary>
    public void Feed(Action<ReplicaCore> input) => Step(input)?.Resume(inline: false);

    /// <summary>Passes an input to the core, unless the connection that has brought it was ended.</summary>
    public void Feed(Action<ReplicaCore> input, CancellationToken disconnected) => Feed(core =>
    {
        if (!disconnected.IsCancellationRequested) input(core);
    });

    /// <summary>Passes a message to the core. <see cref="Resume"/> follows after the last message of a response.</summary>
    public void OnMessage(Member sender, ReplicaId from, ReplicaMessage message, CancellationToken disconnected)
    {
        lock (Gate)
        {
            try
            {
                if (StopCause is null && !disconnected.IsCancellationRequested) Core.OnMessage(sender, from, message);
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

    /// <summary>Captures the state under the lock, and returns the function that writes it.</summary>
    public abstract Func<Stream, Task> CaptureState(int format);

    public abstract bool Apply(ReadOnlySpan<byte> command, IReplicaWrite? own);

    public abstract void Save(OutgoingTransfer transfer, int format);

    public abstract void Load(IncomingTransfer transfer, int format);

    public abstract void LoadParked(ParkedLoad load);

    public abstract void SetAge(TimeSpan age);

    public abstract void Clear();

    public abstract void Release();

    public void Multicast(ReplicaMessage message) => _session.Enqueue(message);

    public void ReadRecord() => RunInBackground(cancellationToken => _checkpoint.ReadAsync(null, cancellationToken));

    public void ReadRecordAndSearch() => RunInBackground(cancellationToken => _checkpoint.ReadAsync(Parking, cancellationToken));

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

    /// <summary>Runs work for the current core on the thread pool. Its failure stops the replica. Call it under the lock.</summary>
    protected void RunInBackground(Func<CancellationToken, Task> work) => RunInBackground(work, _disconnected);

    private static ReplicaId CreateId() => new(~Random.Shared.NextInt64());

    private void RunInBackground(Func<CancellationToken, Task> work, CancellationToken cancellationToken) => _ = Task.Run(
        async () =>
        {
            try
            {
                await work(cancellationToken).ConfigureAwait(false);
            }
            catch (Exception failure)
            {
                if (!cancellationToken.IsCancellationRequested) Fail(failure);
            }
        },
        CancellationToken.None);

    private void Connect()
    {
        _connection = new CancellationTokenSource();
        _disconnected = _connection.Token;
        RunInBackground(_session.FollowGroupAsync);
        RunInBackground(_session.FollowQuorumAsync);
        if (Renewal is not null) RunInBackground(Renewal.RunAsync);
    }

    private ReplicaStatus Describe()
    {
        var phase = StopCause is null ? Core.Phase : ReplicaPhase.Stopped;
        string detail = phase == ReplicaPhase.Loading && Core.Obstacle.Length > 0 ? $" {Core.Obstacle}"
            : _obstacle is { } obstacle && obstacle.Phase == phase ? $" {obstacle.Text}"
            : "";
        return new ReplicaStatus(
            phase, StopCause is null && Core.IsListed, Core.Followed.Epoch.Generation.Number, Core.Known.Replicas.Length,
            Core.Followed.Format, StopCause?.Message ?? ReplicaPhaseText.Describe(ShortName, phase, Core.Known, Core.Awaited) + detail);
    }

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
}

namespace Membership.Client.Replicas;

/// <summary>The part of a replica's driver that calls the application's state.</summary>
internal sealed class StateDriver<TState, TResult>(
    MembershipClient client, string name, ReplicaOptions? options, bool awaitsDaemon, StateHooks<TState>? hooks = null)
    : ReplicaDriver(
        client, name, options ?? new ReplicaOptions(), awaitsDaemon, typeof(TState).Name, hooks?.KeyOf, hooks?.CreateFirstCommand)
    where TState : class, IReplicatedState<TState, TResult>, new()
{
    private const int ObstacleCharactersMax = 300;

    /// <summary>Stands for the age of a parked cache if a clock has gone back, so that every entry with a lifetime has expired.</summary>
    private static readonly TimeSpan UnknownCacheAge = TimeSpan.FromDays(36_500);

    private TState _state = hooks?.Create() ?? new();
    private volatile TState? _published;
    private PendingWrite<TResult>? _latestWrite;
    private bool _isApplying;

    /// <summary>Called under the lock when readers get a state, at first and after each reload. Set it before the start.</summary>
    public Action<TState>? OnPublished { get; set; }

    public bool IsReadable => StopCause is null && _published is not null;

    /// <summary>The state for a reader that synchronizes with <c>Apply</c> by itself.</summary>
    public TState Published => StopCause is null && _published is { } state
        ? state
        : throw new MembershipException(StopCause?.Reason ?? MembershipReason.NotPossibleNow, Status.Description, StopCause);

    public T Read<T>(Func<TState, T> read)
    {
        lock (Gate) return read(Published);
    }

    public Task WaitUntilAsync(Func<TState, bool> condition, CancellationToken cancellationToken) =>
        WhenAsync(() => _published is { } state && condition(state), cancellationToken);

    public Task<TResult> WriteAsync(byte[] command, CancellationToken cancellationToken)
    {
        if (cancellationToken.IsCancellationRequested) return Task.FromCanceled<TResult>(cancellationToken);
        var write = new PendingWrite<TResult>(command, Time.GetTimestamp(), isLone: _latestWrite?.Task.IsCompleted ?? true, Reporter);
        write.CancelWith(cancellationToken);
        lock (Gate)
        {
            _latestWrite = write;
            if (_isApplying) Refuse(MembershipReason.Invalid, "Apply must not write, because it runs in every replica.");
            else if (StopCause is not null) Refuse(StopCause.Reason, StopCause.Message);
            else if (Core.Writes.TryAdd(write)) Core.SendProgress();
            else Refuse(MembershipReason.LimitReached, $"{ReplicaLimits.QueuedBytesMax >> 20} MiB are queued. Await earlier writes first.");
        }
        SendQueued();
        return write.Task;

        void Refuse(MembershipReason reason, string cause) => write.Fail(ReplicatedWriteException.NotApplied(reason, cause));
    }

    /// <summary>Waits until the copy of a cache has every write to a key that was acknowledged before the call.</summary>
    public ValueTask WaitUntilFreshAsync(int key, CancellationToken cancellationToken) =>
        (Renewal ?? throw new InvalidOperationException("only a cache has fresh reads")).WaitUntilFreshAsync(key, cancellationToken);

    public async Task SynchronizeAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                await WriteAsync([], cancellationToken).ConfigureAwait(false);
                return;
            }
            catch (ReplicatedWriteException failure) when (failure is { IsIndeterminate: true, Reason: MembershipReason.NotPossibleNow })
            {
                // The replica has reloaded. An empty write is safe to repeat.
            }
        }
    }

    public override Func<Stream, Task> CaptureState(int format)
    {
        lock (Gate) return _state.Save(format);
    }

    public override bool Apply(ReadOnlySpan<byte> command, IReplicaWrite? own)
    {
        TResult result = default!;   // No caller sees the result of an empty or failed command.
        Exception? thrown = null;
        _isApplying = true;
        try
        {
            if (!command.IsEmpty) result = _state.Apply(command);
        }
        catch (Exception failure)
        {
            thrown = failure;
            Reporter.OnApplyThrew(failure);
        }
        _isApplying = false;
        if (own is not PendingWrite<TResult> write) return thrown is null;

        write.SetOutcome(result, thrown);
        Reporter.OnWritten(write.StartedAt);
        if (write.IsLone && LoneWrite is null) LoneWrite = write;
        else Completions.Add(write);
        return thrown is null;
    }

    public override void Save(OutgoingTransfer transfer, int format)
    {
        Func<Stream, Task> write;
        try
        {
            write = _state.Save(format);
        }
        catch (Exception failure)
        {
            write = _ => Task.FromException(failure);
        }
        RunTransfer(nameof(Save), transfer.Id, () => Core.IsCurrent(transfer), async () =>
        {
            using var target = new TransferWriteStream(this, transfer);
            await write(target).ConfigureAwait(false);
            await target.CompleteAsync().ConfigureAwait(false);
        });
    }

    public override void Load(IncomingTransfer transfer, int format) =>
        RunTransfer("LoadAsync", transfer.Id, () => Core.IsCurrent(transfer), async () =>
        {
            if (transfer.Offer is { } offer) CheckType(offer.StateType);
            using var source = new TransferReadStream(this, transfer);
            var loaded = await LoadStateAsync(source, format).ConfigureAwait(false);
            Feed(core =>
            {
                if (!core.IsCurrent(transfer)) return;
                _state = loaded;
                core.OnLoaded(transfer);
            });
        });

    public override void LoadParked(ParkedLoad load) => RunInBackground(async disconnected =>
    {
        using var call = Parking.Load(load.Owner, disconnected);
        using var source = new ParkingReadStream(call, () => Core.IsCurrent(load));
        try
        {
            await StartOnOwnThread(() => LoadParkedAsync(load, source)).ConfigureAwait(false);
        }
        catch (Exception thrown)
        {
            Feed(core =>
            {
                if (!core.IsCurrent(load)) return;
                core.Obstacle = source.Failure is { } broken ? Shorten($"Its parked copy could not be read: {broken.Message}")
                    : throw new MembershipException(
                        MembershipReason.Invalid,
                        $"Its parked copy cannot be loaded. Run a version that can, or give the copy up with mbr state reset {ShortName}. "
                        + thrown.Message, thrown);
                core.OnParkedLoadFailed();
            }, disconnected);
        }
    });

    public override void SetAge(TimeSpan age) => hooks?.ScheduleOf(_state).Age = age;

    public override void Clear()
    {
        _state = hooks?.Create() ?? new();
        Publish();
    }

    public override void Release() => (_state, _published) = (hooks?.Create() ?? new(), null);

    protected override void Publish()
    {
        if (_published == _state) return;
        _published = _state;
        OnPublished?.Invoke(_state);
    }

    protected override void OnTickAsFirstReplica() => hooks?.OnTickAsFirstReplica?.Invoke(_state);

    protected override long GetStartTimestamp(IReplicaWrite write) => ((PendingWrite<TResult>)write).StartedAt;

    private static string Shorten(string obstacle) => obstacle[..Math.Min(obstacle.Length, ObstacleCharactersMax)];

    private async Task<TState> LoadStateAsync(Stream source, int format)
    {
        var loaded = await (hooks?.LoadAsync ?? TState.LoadAsync)(source, format).ConfigureAwait(false)
            ?? throw new InvalidDataException("It returned null.");
        await source.CopyToAsync(Stream.Null).ConfigureAwait(false);   // Only the end shows that the snapshot is whole.
        return loaded;
    }

    private async Task LoadParkedAsync(ParkedLoad load, ParkingReadStream source)
    {
        var offer = source.ReadOffer();
        CheckType(offer.StateType);
        var loaded = await LoadStateAsync(source, offer.Tail.Record.Format).ConfigureAwait(false);
        var age = source.Age ?? (Renewal is null ? TimeSpan.Zero : UnknownCacheAge);
        hooks?.ScheduleOf(loaded).Skip(age);
        Feed(core =>
        {
            if (!core.IsCurrent(load) || core.TryKeepOwnCopy(load, offer.Tail)) return;
            _state = loaded;
            core.OnParkedLoaded(load, offer, age);
        });
    }

    // An application may rename its own class between two versions, so only the SDK's dictionary is told apart for certain.
    private void CheckType(string donorType)
    {
        string ownType = typeof(TState).Name;
        if (donorType == ownType) return;
        if (donorType == nameof(DictionaryState) || typeof(TState) == typeof(DictionaryState))
            throw new InvalidDataException($"The other replicas hold a {donorType}, and this one a {ownType}. Choose another name.");
        Reporter.Warn($"{Title} is a {donorType} in the other replicas and a {ownType} here. Both must apply the same commands.");
    }

    private void RunTransfer(string method, TransferId id, Func<bool> isCurrent, Func<Task> run) => RunInBackground(async disconnected =>
    {
        try
        {
            await StartOnOwnThread(run).ConfigureAwait(false);
        }
        catch (Exception thrown)
        {
            Feed(core =>
            {
                if (!isCurrent()) return;   // The stream threw, because the transfer was interrupted.
                var failure = new MembershipException(MembershipReason.Invalid, $"{method} failed: {thrown.Message}", thrown);
                if (!CanOutlast(failure)) throw failure;
                Reporter.OnFailure($"The transfer of state {Name} will be repeated. {failure.Message}", thrown);
                if (id.Newcomer == core.Self.Id) core.Obstacle = Shorten(failure.Message);
                core.Abort(id);
            }, disconnected);
        }
    });
}

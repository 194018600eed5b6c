using System.Collections.Immutable;
using Membership.KeeperContract;

namespace Membership.Keeper.Runs;

/// <summary>Feeds the <see cref="Supervisor"/> from any thread, and performs its slow effects in order.</summary>
/// <remarks>
/// The core runs under the lock of the <see cref="LeaseMonitor"/>, where nothing may wait. The slow effects are queued there, and performed
/// under <see cref="ActiveDaemon.Gate"/>, which the lease thread never takes. A thread that needs both takes that gate first.
/// </remarks>
internal sealed class SupervisorDriver : ISupervisorEffects
{
    private readonly string _stateFile;
    private readonly ActiveDaemon _daemon;
    private readonly LeaseMonitor _lease;
    private readonly KeeperLog _log;
    private readonly Action<IEnumerable<string>> _onNamesChanged;
    private readonly OrderedDictionary<Run, RunExecutor> _executors = [];   // needs the daemon's gate
    private ImmutableList<Run> _published = [];   // likewise

    // These need the lease monitor's lock.
    private readonly Queue<Action> _effects = [];
    private (Func<Supervisor, bool> Condition, TaskCompletionSource Met)? _waiter;
    private bool _isFlushScheduled;
    private bool _isSaveRequested;

    /// <param name="onNamesChanged">Gets the names of the held resources after each change, and may keep the sequence.</param>
    public SupervisorDriver(
        string stateFile, ActiveDaemon daemon, LeaseMonitor lease, KeeperLog log, Action<IEnumerable<string>> onNamesChanged)
    {
        (_stateFile, _daemon, _lease, _log, _onNamesChanged) = (stateFile, daemon, lease, log, onNamesChanged);
        Core = new Supervisor(lease.HandledExpiryCount, this);
    }

    /// <summary>The core, for those of its members that any thread may use.</summary>
    public Supervisor Core { get; }

    /// <summary>Which run keeps which cgroup frozen. Two services can share a unit. Needs the core's lock.</summary>
    public HashSet<(Run Run, string Cgroup)> Freezes { get; } = [];

    /// <summary>The runs whose end has not been reported. This and the three methods that follow need the daemon's gate.</summary>
    public IEnumerable<RunExecutor> Executors => _executors.Values;

    public void Add(RunExecutor executor)
    {
        _executors.Add(executor.Run, executor);
        _published = _published.Add(executor.Run);
        PublishNames();
    }

    public void Remove(RunExecutor executor)
    {
        _executors.Remove(executor.Run);
        _published = _published.Remove(executor.Run);
        PublishNames();
    }

    public void PublishNames() => _onNamesChanged(_published.Select(static run => run.Record.Name));

    /// <summary>Gives the core one input. Does not wait for the slow effects.</summary>
    public void Feed(Action<Supervisor, Moment> input) => _lease.Observe(now =>
    {
        var (deadline, wasEmpty) = (Core.NextDeadline, Core.Runs.IsEmpty);
        try
        {
            input(Core, now);
        }
        catch (Exception e)
        {
            // Fatal, whoever the caller is: the core may have stopped in the middle of a step.
            Task.FromException(e).StopProcessOnFailure("supervising the resources");
            throw;
        }

        if (Core.NextDeadline < deadline || (wasEmpty && !Core.Runs.IsEmpty)) _lease.Wake();
    });

    public T Query<T>(Func<Supervisor, T> query)
    {
        lock (_lease.Gate) return query(Core);
    }

    /// <summary>Completes when the condition holds and all effects have been performed. Only one caller may wait at a time.</summary>
    public Task WaitUntilAsync(Func<Supervisor, bool> condition)
    {
        var met = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        lock (_lease.Gate) _waiter = (condition, met);
        Flush();
        return met.Task;
    }

    /// <summary>Queues a slow effect. Called only during an input.</summary>
    public void Enqueue(Action effect)
    {
        _effects.Enqueue(effect);
        if (_isFlushScheduled) return;
        _isFlushScheduled = true;
        Task.Run(Flush).StopProcessOnFailure("supervising the resources");
    }

    /// <summary>Performs the queued effects, and those that follow from them.</summary>
    public void Flush()
    {
        lock (_daemon.Gate)
        {
            while (TakeEffect() is { } effect) effect();
        }
    }

    /// <summary>Writes the state file, and returns whether that succeeded.</summary>
    public bool CanSaveState()
    {
        lock (_daemon.Gate) return Write(Query(static core => core.GetState())) is null;
    }

    void ISupervisorEffects.Save()
    {
        if (!_isSaveRequested) Enqueue(SaveState);
        _isSaveRequested = true;
    }

    void ISupervisorEffects.Send(KeeperEvent keeperEvent) => Enqueue(() => _daemon.Send(keeperEvent));

    void ISupervisorEffects.Log(string line) => Enqueue(() => _log.WriteLine(line));

    private Action? TakeEffect()
    {
        lock (_lease.Gate)
        {
            if (_effects.TryDequeue(out var effect)) return effect;
            _isFlushScheduled = false;
            if (_waiter is not var (condition, met) || !condition(Core)) return null;
            _waiter = null;
            return met.SetResult;
        }
    }

    private void SaveState()
    {
        SavedState state;
        lock (_lease.Gate) (state, _isSaveRequested) = (Core.GetState(), false);
        var failure = Write(state);
        Feed((core, now) => core.OnSaved(now, failure));
    }

    /// <summary>Returns null if the state file has been written, and otherwise the reason why not.</summary>
    private string? Write(SavedState state)
    {
        try
        {
            List<StoredRun> records = [.. state.Runs.Select(each => _executors[each.Run].AddHostFacts(each.Record))];
            new RunFile(RunFile.CurrentBootId, state.ExpiryCount, records).Write(_stateFile);
            return null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return $"cannot write the keeper's state file {_stateFile}: {e.Message}";
        }
    }
}

using System.Globalization;
using System.Runtime.ExceptionServices;
using System.Runtime.InteropServices;
using Membership.Explorer;

namespace Membership.Exploration.Hosts.Steering;

/// <summary>
/// The deterministic runtime for one iteration of a suite. It offers all runnable work to the explorer as steps, and advances virtual time
/// only as a step of its own.
/// </summary>
/// <remarks>
/// A step is one continuation of asynchronous code, one run of a thread up to its next wait (see <see cref="Fiber"/>), or one timer
/// callback. Only one step runs at a time, so an iteration depends only on the explorer's choices. Lost wake-ups are detected: if no step
/// can run while a task is still waiting, the iteration fails.
/// </remarks>
internal sealed class DeterministicRuntime
{
    /// <summary>The number of steps after which an iteration fails as non-terminating.</summary>
    public const int StepsMax = 50_000;

    private const int TimeLocation = 0;
    private const string MainActorName = "main";
    private const string CompletionMonitor = "all that was begun comes to its end";

    private readonly IExploration _exploration;
    private readonly List<QueuedContinuation> _readyContinuations = [];
    private readonly List<Fiber> _fibers = [];
    private readonly HashSet<Fiber> _actorThreads = [];
    private readonly List<string> _locationNames = ["time"];
    private readonly List<ulong> _locationHashes = [0];
    private readonly List<(string Name, Task Task)> _tasks = [];
    private readonly List<int> _events = [];
    private readonly List<int> _eventLocations = [];
    private readonly List<Action> _eventActions = [];
    private readonly List<Func<ulong>> _stateHashSources = [];
    private ulong _runnableHash;
    private int _lastEvent;
    private int _steps;
    private bool _isExploring = true;
    private Fiber? _running;
    private Fiber? _lastFiber;
    private string? _failure;
    private ExceptionDispatchInfo? _iterationEndException;

    public DeterministicRuntime(IExploration exploration)
    {
        _exploration = exploration;
        Time = new VirtualTimeProvider();
        Scheduler = new StepTaskScheduler(this);
    }

    /// <summary>The virtual clock, which is the only source of time in the iteration.</summary>
    public VirtualTimeProvider Time { get; }

    /// <summary>The task scheduler that runs each task as a step.</summary>
    public TaskScheduler Scheduler { get; }

    /// <summary>The number of steps executed so far.</summary>
    public int StepCount => _steps;

    /// <summary>
    /// The remaining number of times that the clock may advance to the next timer while other work is runnable. Otherwise the clock
    /// advances only when nothing else can run.
    /// </summary>
    public int EarlyTimerBudget { get; set; }

    /// <summary>
    /// The remaining number of times that a thread may be preempted before it accesses shared state. Otherwise a thread runs until its next
    /// wait.
    /// </summary>
    public int PreemptionBudget { get; set; }

    /// <summary>
    /// Whether each actor gets its own thread, so that it can also be preempted within a continuation. Not suitable for code that holds
    /// locks.
    /// </summary>
    public bool UsesThreadPerActor { get; init; }

    /// <summary>Runs one iteration in a new world, until the main task and all tasks that it starts have completed.</summary>
    public static void Run(IExploration exploration, Func<DeterministicRuntime, Task> main) =>
        Run(new DeterministicRuntime(exploration), main);

    /// <summary>Runs one iteration in a world that the caller has created and configured.</summary>
    public static void Run(DeterministicRuntime world, Func<DeterministicRuntime, Task> main)
    {
        var (context, exploration) = (SynchronizationContext.Current, world._exploration);
        DeterministicShims.World = world;
        try
        {
            exploration.Hot(CompletionMonitor);
            var all = world.StartActor(MainActorName, () => main(world));
            world.RunStepsUntil(
                () => all.IsCompleted && world._readyContinuations.Count == 0 && world._actorThreads.All(static pump => !pump.IsEnabled));
            world.CheckAllActorsCompleted();
            exploration.Cold(CompletionMonitor);
        }
        finally
        {
            foreach (var fiber in world._fibers) fiber.Abandon();
            SynchronizationContext.SetSynchronizationContext(context);
        }
    }

    /// <summary>
    /// Registers a value for the state hash that is reported at each step. The hash also includes the runnable work. It guides coverage but
    /// is too coarse for a proof. If no value is registered, no state is reported.
    /// </summary>
    public void AddToStateHash(Func<ulong> source) => _stateHashSources.Add(source);

    /// <summary>Lets the explorer choose a non-negative integer less than <paramref name="exclusiveMax"/>.</summary>
    public int ChooseInteger(int exclusiveMax) => exclusiveMax > 1 ? MakeChoice(() => _exploration.NextInteger(exclusiveMax)) : 0;

    /// <summary>Lets the explorer choose a boolean value.</summary>
    public bool ChooseBoolean() => MakeChoice(_exploration.NextBoolean);

    /// <summary>Ends the iteration as failed unless the condition holds.</summary>
    public void AssertOrFailIteration(bool condition, string message)
    {
        if (condition) return;
        _failure ??= message;
        throw new CheckFailedException(message);
    }

    /// <summary>
    /// Starts an actor. If the actor throws, the iteration fails, whether or not the actor is awaited. Cancellation is a failure only for
    /// the main actor.
    /// </summary>
    public Task StartActor(string name, Func<Task> body)
    {
        var done = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var location = AddLocation(name);
        SynchronizationContext context = UsesThreadPerActor ? StartActorThread(name, location) : new ActorContext(this, location);
        context.Post(_ => Begin(body, done), null);
        _tasks.Add((name, done.Task));
        return done.Task;

        static async void Begin(Func<Task> body, TaskCompletionSource done)
        {
            try
            {
                await body();
                done.TrySetResult();
            }
            catch (OperationCanceledException cancelled)
            {
                done.TrySetCanceled(cancelled.CancellationToken);
            }
            catch (Exception failure)
            {
                done.TrySetException(failure);
            }
        }
    }

    /// <summary>Starts a thread whose steps the explorer schedules.</summary>
    public Fiber StartThread(string name, Action body)
    {
        var fiber = new Fiber(this, name, AddLocation(name), body);
        _fibers.Add(fiber);
        return fiber;
    }

    private ActorThreadContext StartActorThread(string name, int location)
    {
        Fiber fiber = null!;   // assigned below, before the fiber runs
        var context = new ActorThreadContext();
        fiber = new Fiber(this, name, location, () =>
        {
            SynchronizationContext.SetSynchronizationContext(context);
            while (true)
            {
                fiber.Wait(() => context.PendingCallbacks.Count > 0, static () => long.MaxValue);
                var (callback, state) = context.PendingCallbacks.Dequeue();
                callback(state);
            }
        });
        _fibers.Add(fiber);
        _actorThreads.Add(fiber);
        return context;
    }

    /// <summary>
    /// Runs the oldest runnable work, without consulting the explorer, until the condition holds. Use this for phases that the suite does
    /// not test, such as startup.
    /// </summary>
    public async Task RunInOrderUntilAsync(Func<bool> until, string description)
    {
        _isExploring = false;
        var limit = Time.Now + SettleTimeout;
        while (!until())
        {
            AssertOrFailIteration(Time.Now < limit, $"timed out waiting for: {description}");
            await Time.Delay(TimeSpan.FromMilliseconds(1));
        }

        _isExploring = true;
    }

    /// <summary>The maximum virtual time that <see cref="RunInOrderUntilAsync"/> waits for its condition.</summary>
    private static readonly TimeSpan SettleTimeout = TimeSpan.FromSeconds(60);

    /// <summary>Marks a preemption point: the current thread is about to access shared state, and another thread may run first.</summary>
    public void OnPreemptionPoint()
    {
        if (PreemptionBudget > 0 && _running is { } fiber && fiber.IsCurrent) fiber.Pause();
    }

    /// <summary>Queues a continuation to run as a separate step.</summary>
    public void QueueContinuation(int location, SendOrPostCallback callback, object? state, SynchronizationContext? context)
    {
        if (!ReferenceEquals(DeterministicShims.WorldOrNull, this))
            _failure ??= $"{_locationNames[location]} continued outside the explorer's control: some work escaped to the thread pool";
        _readyContinuations.Add(new QueuedContinuation(++_lastEvent, location, callback, state, context));
    }

    // The explorer may end the iteration by throwing from a choice. The calling code may catch that exception, so it is saved here and
    // rethrown after the step.
    private T MakeChoice<T>(Func<T> choose)
    {
        try
        {
            return choose();
        }
        catch (Exception ended)
        {
            _iterationEndException = ExceptionDispatchInfo.Capture(ended);
            throw;
        }
    }

    private int AddLocation(string name)
    {
        _locationNames.Add(name);
        var hash = 0UL;
        foreach (var letter in name) hash = Mix(hash ^ letter);
        _locationHashes.Add(hash);
        return _locationNames.Count - 1;
    }

    private void RunStepsUntil(Func<bool> isDone)
    {
        while (!isDone())
        {
            CollectRunnableSteps();
            if (_events.Count == 0) FailIteration($"deadlock: no step can run, but these are still waiting: {ListUnfinishedActors()}");
            if (_stateHashSources.Count > 0 && _isExploring) _exploration.Observe(ComputeStateHash());
            if (++_steps > StepsMax)
                FailIteration($"the iteration does not terminate; still running after {StepsMax} steps: {ListUnfinishedActors()}");
            var next = _events.Count == 1 || !_isExploring
                ? 0
                : _exploration.PickNext(CollectionsMarshal.AsSpan(_events), CollectionsMarshal.AsSpan(_eventLocations));
            _eventActions[next]();
            _iterationEndException?.Throw();
            if (_failure is { } failure) FailIteration(failure);
        }
    }

    private ulong ComputeStateHash()
    {
        var hash = _runnableHash;
        foreach (var source in _stateHashSources) hash = Mix(hash ^ source());
        return hash;
    }

    // Collects the runnable steps. Their hash ignores order, so states that differ only in which step has waited longest are equal.
    private void CollectRunnableSteps()
    {
        _runnableHash = 0;
        _events.Clear();
        _eventLocations.Clear();
        _eventActions.Clear();
        // The first option continues the last thread; any other option preempts it.
        if (_lastFiber is { IsEnabled: true } last)
            AddRunnableStep(StepKind.Thread, last.NextEventId ??= ++_lastEvent, last.Location, () => Run(last));
        if (_lastFiber is { IsPaused: true } && PreemptionBudget == 0) return;
        foreach (var fiber in _fibers)
        {
            if (fiber != _lastFiber && fiber.IsEnabled)
                AddRunnableStep(StepKind.Thread, fiber.NextEventId ??= ++_lastEvent, fiber.Location, () => Run(fiber));
        }

        foreach (var work in _readyContinuations) AddRunnableStep(StepKind.Continuation, work.Event, work.Location, () => Run(work));
        foreach (var timer in Time.DueTimers) AddRunnableStep(StepKind.Timer, timer.NextEventId ??= ++_lastEvent, TimeLocation, timer.Fire);
        var next = NextDue();
        if (next == long.MaxValue) return;
        if (_events.Count == 0) AddRunnableStep(StepKind.Time, ++_lastEvent, TimeLocation, () => Time.AdvanceTo(next));
        else if (EarlyTimerBudget > 0 && _isExploring)
        {
            AddRunnableStep(StepKind.Time, int.MaxValue, TimeLocation, () =>
            {
                EarlyTimerBudget--;
                Time.AdvanceTo(next);
            });
        }
    }

    private long NextDue()
    {
        var next = Time.NextDue;
        foreach (var fiber in _fibers) next = Math.Min(next, fiber.NextDue);
        return next;
    }

    private void AddRunnableStep(StepKind kind, int eventId, int location, Action action)
    {
        _runnableHash += Mix(_locationHashes[location] + (ulong)kind);
        _events.Add(eventId);
        _eventLocations.Add(location);
        _eventActions.Add(action);
    }

    private void Run(QueuedContinuation work)
    {
        SwitchToFiber(null);
        _readyContinuations.Remove(work);
        SynchronizationContext.SetSynchronizationContext(work.Context);
        work.Callback(work.State);
    }

    private void SwitchToFiber(Fiber? next)
    {
        if (_lastFiber is { IsPaused: true } && _lastFiber != next) PreemptionBudget--;
        _lastFiber = next;
    }

    private void Run(Fiber fiber)
    {
        SwitchToFiber(fiber);
        fiber.NextEventId = null;
        _running = fiber;
        fiber.Resume();
        _running = null;
        if (fiber.Failure is { } failure) _failure ??= $"{fiber.Name} failed: {failure}";
    }

    private void CheckAllActorsCompleted()
    {
        if (_tasks.Find(task => !task.Task.IsCompleted) is { Name: not null } waiting)
            RunStepsUntil(() => _tasks.TrueForAll(task => task.Task.IsCompleted));
        foreach (var (name, task) in _tasks)
        {
            if (task.Exception is { } failure) FailIteration($"{name} failed: {failure.InnerException}");
            if (name is MainActorName && task.IsCanceled) FailIteration($"{name} was cancelled before it completed its checks");
        }
    }

    private string ListUnfinishedActors() =>
        string.Join(
            ", ",
            _tasks.Where(task => !task.Task.IsCompleted)
                .Select(task => task.Name)
                .Concat(_fibers.Where(fiber => !fiber.HasEnded && !_actorThreads.Contains(fiber)).Select(fiber => fiber.Name)));

    private void FailIteration(string message)
    {
        _exploration.Assert(
            false, string.Create(CultureInfo.InvariantCulture, $"{message} (step {_steps}, {Time.Now.TotalMilliseconds} ms)"));
        throw new CheckFailedException(message);   // unreachable if the failed assertion ends the iteration
    }

    private static ulong Mix(ulong value)
    {
        value *= 0x9E3779B97F4A7C15;
        return (value ^ (value >> 29)) + 1;
    }

    /// <summary>The kind of work that a step runs.</summary>
    private enum StepKind
    {
        Continuation,
        Thread,
        Timer,
        Time,
    }

    private sealed record QueuedContinuation(
        int Event, int Location, SendOrPostCallback Callback, object? State, SynchronizationContext? Context)
    {
        public bool Equals(QueuedContinuation? other) => ReferenceEquals(this, other);

        public override int GetHashCode() => Event;
    }

    /// <summary>The synchronization context of an actor without its own thread. Each continuation becomes a step.</summary>
    private sealed class ActorContext(DeterministicRuntime world, int location) : SynchronizationContext
    {
        public override void Post(SendOrPostCallback d, object? state) => world.QueueContinuation(location, d, state, this);

        public override void Send(SendOrPostCallback d, object? state) =>
            throw new NotSupportedException("an actor must not wait synchronously for another actor within a step");

        public override SynchronizationContext CreateCopy() => this;
    }

    /// <summary>The synchronization context of an actor with its own thread. Continuations are queued for that thread.</summary>
    private sealed class ActorThreadContext : SynchronizationContext
    {
        public Queue<(SendOrPostCallback Callback, object? State)> PendingCallbacks { get; } = new();

        public override void Post(SendOrPostCallback d, object? state) => PendingCallbacks.Enqueue((d, state));

        public override void Send(SendOrPostCallback d, object? state) =>
            throw new NotSupportedException("an actor must not wait synchronously for another actor within a step");

        public override SynchronizationContext CreateCopy() => this;
    }

    /// <summary>A task scheduler that runs each task as a separate step.</summary>
    private sealed class StepTaskScheduler(DeterministicRuntime world) : TaskScheduler
    {
        private readonly ActorContext _context = new(world, TimeLocation);

        protected override void QueueTask(Task task) => _context.Post(_ => TryExecuteTask(task), null);

        protected override bool TryExecuteTaskInline(Task task, bool taskWasPreviouslyQueued) => false;

        protected override IEnumerable<Task> GetScheduledTasks() => [];
    }
}

/// <summary>Thrown when a suite's check fails, which ends the iteration.</summary>
internal sealed class CheckFailedException(string message) : Exception(message);

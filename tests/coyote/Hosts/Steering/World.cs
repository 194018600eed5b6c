using System.Globalization;
using System.Runtime.ExceptionServices;
using System.Runtime.InteropServices;
using Membership.Explorer;

namespace Membership.Exploration.Hosts.Steering;

/// <summary>The deterministic runtime for one iteration of a suite. It offers all runnable work to the explorer as steps, and advances virtual time only as a step of its own.</summary>
/// <remarks>
/// A step is one continuation of asynchronous code, one run of a thread up to its next wait (see <see cref="Fiber"/>), or one timer callback. Only one step runs at a time, so an iteration
/// depends only on the explorer's choices. Lost wake-ups are detected: if no step can run while a task is still waiting, the iteration fails.
/// </remarks>
internal sealed class World
{
    /// <summary>The number of steps after which an iteration fails as non-terminating.</summary>
    public const int StepsMax = 50_000;

    private const int TimePlace = 0;
    private const string Main = "main";
    private const string End = "all that was begun comes to its end";

    private readonly IExploration _exploration;
    private readonly List<Work> _ready = [];
    private readonly List<Fiber> _fibers = [];
    private readonly HashSet<Fiber> _pumps = [];
    private readonly List<string> _places = ["time"];
    private readonly List<ulong> _placeHashes = [0];
    private readonly List<(string Name, Task Task)> _tasks = [];
    private readonly List<int> _events = [];
    private readonly List<int> _eventPlaces = [];
    private readonly List<Action> _acts = [];
    private readonly List<Func<ulong>> _parts = [];
    private ulong _able;
    private int _lastEvent;
    private int _steps;
    private bool _isExploring = true;
    private Fiber? _running;
    private Fiber? _last;
    private string? _failure;
    private ExceptionDispatchInfo? _interruption;

    public World(IExploration exploration)
    {
        _exploration = exploration;
        Time = new VirtualTime();
        Scheduler = new WorldScheduler(this);
    }

    /// <summary>The virtual clock, which is the only source of time in the iteration.</summary>
    public VirtualTime Time { get; }

    /// <summary>The task scheduler that runs each task as a step.</summary>
    public TaskScheduler Scheduler { get; }

    /// <summary>The number of steps executed so far.</summary>
    public int Steps => _steps;

    /// <summary>The remaining number of times that the clock may advance to the next timer while other work is runnable. Otherwise the clock advances only when nothing else can run.</summary>
    public int EarlyTimers { get; set; }

    /// <summary>The remaining number of times that a thread may be preempted before it accesses shared state. Otherwise a thread runs until its next wait.</summary>
    public int Preemptions { get; set; }

    /// <summary>Whether each actor gets its own thread, so that it can also be preempted within a continuation. Not suitable for code that holds locks.</summary>
    public bool HasThreads { get; init; }

    /// <summary>Runs one iteration in a new world, until the main task and all tasks that it starts have completed.</summary>
    public static void Run(IExploration exploration, Func<World, Task> main) => Run(new World(exploration), main);

    /// <summary>Runs one iteration in a world that the caller has created and configured.</summary>
    public static void Run(World world, Func<World, Task> main)
    {
        var (context, exploration) = (SynchronizationContext.Current, world._exploration);
        Seams.World = world;
        try
        {
            exploration.Hot(End);
            var all = world.Spawn(Main, () => main(world));
            world.Drive(() => all.IsCompleted && world._ready.Count == 0 && world._pumps.All(static pump => !pump.IsEnabled));
            world.CheckEnded();
            exploration.Cold(End);
        }
        finally
        {
            foreach (var fiber in world._fibers) fiber.Abandon();
            SynchronizationContext.SetSynchronizationContext(context);
        }
    }

    /// <summary>Registers a value for the state hash that is reported at each step. The hash also includes the runnable work. It guides coverage but is too coarse for a proof. If no value is registered, no state is reported.</summary>
    public void Shows(Func<ulong> part) => _parts.Add(part);

    /// <summary>Lets the explorer choose a non-negative integer less than <paramref name="exclusiveMax"/>.</summary>
    public int Draw(int exclusiveMax) => exclusiveMax > 1 ? Ask(() => _exploration.NextInteger(exclusiveMax)) : 0;

    /// <summary>Lets the explorer choose a boolean value.</summary>
    public bool DrawBoolean() => Ask(_exploration.NextBoolean);

    /// <summary>Ends the iteration as failed unless the condition holds.</summary>
    public void Check(bool condition, string message)
    {
        if (condition) return;
        _failure ??= message;
        throw new CheckFailedException(message);
    }

    /// <summary>Starts an actor. If the actor throws, the iteration fails, whether or not the actor is awaited. Cancellation is a failure only for the main actor.</summary>
    public Task Spawn(string name, Func<Task> body)
    {
        var done = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var place = NewPlace(name);
        SynchronizationContext context = HasThreads ? StartPump(name, place) : new ActorContext(this, place);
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
        var fiber = new Fiber(this, name, NewPlace(name), body);
        _fibers.Add(fiber);
        return fiber;
    }

    private PumpContext StartPump(string name, int place)
    {
        Fiber fiber = null!;   // assigned below, before the fiber runs
        var context = new PumpContext();
        fiber = new Fiber(this, name, place, () =>
        {
            SynchronizationContext.SetSynchronizationContext(context);
            while (true)
            {
                fiber.Wait(() => context.Waiting.Count > 0, static () => long.MaxValue);
                var (callback, state) = context.Waiting.Dequeue();
                callback(state);
            }
        });
        _fibers.Add(fiber);
        _pumps.Add(fiber);
        return context;
    }

    /// <summary>Runs the oldest runnable work, without consulting the explorer, until the condition holds. Use this for phases that the suite does not test, such as startup.</summary>
    public async Task SettleAsync(Func<bool> until, string what)
    {
        _isExploring = false;
        var limit = Time.Now + SettleMax;
        while (!until())
        {
            Check(Time.Now < limit, $"timed out waiting for: {what}");
            await Time.Delay(TimeSpan.FromMilliseconds(1));
        }

        _isExploring = true;
    }

    /// <summary>The maximum virtual time that <see cref="SettleAsync"/> waits for its condition.</summary>
    private static readonly TimeSpan SettleMax = TimeSpan.FromSeconds(60);

    /// <summary>Marks a preemption point: the current thread is about to access shared state, and another thread may run first.</summary>
    public void Point()
    {
        if (Preemptions > 0 && _running is { } fiber && fiber.IsCurrent) fiber.Pause();
    }

    /// <summary>Queues a continuation to run as a separate step.</summary>
    public void Queue(int place, SendOrPostCallback callback, object? state, SynchronizationContext? context)
    {
        if (!ReferenceEquals(Seams.WorldOrNone, this)) _failure ??= $"{_places[place]} continued outside the explorer's control: some work escaped to the thread pool";
        _ready.Add(new Work(++_lastEvent, place, callback, state, context));
    }

    // The explorer may end the iteration by throwing from a choice. The calling code may catch that exception, so it is saved here and rethrown after the step.
    private T Ask<T>(Func<T> draw)
    {
        try
        {
            return draw();
        }
        catch (Exception ended)
        {
            _interruption = ExceptionDispatchInfo.Capture(ended);
            throw;
        }
    }

    private int NewPlace(string name)
    {
        _places.Add(name);
        var hash = 0UL;
        foreach (var letter in name) hash = Mixed(hash ^ letter);
        _placeHashes.Add(hash);
        return _places.Count - 1;
    }

    private void Drive(Func<bool> isDone)
    {
        while (!isDone())
        {
            Collect();
            if (_events.Count == 0) Fail($"deadlock: no step can run, but these are still waiting: {Waiting()}");
            if (_parts.Count > 0 && _isExploring) _exploration.Observe(Fingerprint());
            if (++_steps > StepsMax) Fail($"the iteration does not terminate; still running after {StepsMax} steps: {Waiting()}");
            var next = _events.Count == 1 || !_isExploring ? 0 : _exploration.PickNext(CollectionsMarshal.AsSpan(_events), CollectionsMarshal.AsSpan(_eventPlaces));
            _acts[next]();
            _interruption?.Throw();
            if (_failure is { } failure) Fail(failure);
        }
    }

    private ulong Fingerprint()
    {
        var hash = _able;
        foreach (var part in _parts) hash = Mixed(hash ^ part());
        return hash;
    }

    // Collects the runnable steps. Their hash ignores order, so states that differ only in which step has waited longest are equal.
    private void Collect()
    {
        _able = 0;
        _events.Clear();
        _eventPlaces.Clear();
        _acts.Clear();
        if (_last is { IsEnabled: true } last) Add(Kind.Thread, last.Event ??= ++_lastEvent, last.Place, () => Run(last));   // the first option continues the last thread; any other option preempts it
        if (_last is { IsPaused: true } && Preemptions == 0) return;
        foreach (var fiber in _fibers)
        {
            if (fiber != _last && fiber.IsEnabled) Add(Kind.Thread, fiber.Event ??= ++_lastEvent, fiber.Place, () => Run(fiber));
        }

        foreach (var work in _ready) Add(Kind.Continuation, work.Event, work.Place, () => Run(work));
        foreach (var timer in Time.Due) Add(Kind.Timer, timer.Event ??= ++_lastEvent, TimePlace, timer.Fire);
        var next = NextDue();
        if (next == long.MaxValue) return;
        if (_events.Count == 0) Add(Kind.Time, ++_lastEvent, TimePlace, () => Time.MoveTo(next));
        else if (EarlyTimers > 0 && _isExploring)
        {
            Add(Kind.Time, int.MaxValue, TimePlace, () =>
            {
                EarlyTimers--;
                Time.MoveTo(next);
            });
        }
    }

    private long NextDue()
    {
        var next = Time.NextDue;
        foreach (var fiber in _fibers) next = Math.Min(next, fiber.NextDue);
        return next;
    }

    private void Add(Kind kind, int happening, int place, Action act)
    {
        _able += Mixed(_placeHashes[place] + (ulong)kind);
        _events.Add(happening);
        _eventPlaces.Add(place);
        _acts.Add(act);
    }

    private void Run(Work work)
    {
        Overtake(null);
        _ready.Remove(work);
        SynchronizationContext.SetSynchronizationContext(work.Context);
        work.Callback(work.State);
    }

    private void Overtake(Fiber? by)
    {
        if (_last is { IsPaused: true } && _last != by) Preemptions--;
        _last = by;
    }

    private void Run(Fiber fiber)
    {
        Overtake(fiber);
        fiber.Event = null;
        _running = fiber;
        fiber.Resume();
        _running = null;
        if (fiber.Failure is { } failure) _failure ??= $"{fiber.Name} failed: {failure}";
    }

    private void CheckEnded()
    {
        if (_tasks.Find(task => !task.Task.IsCompleted) is { Name: not null } waiting) Drive(() => _tasks.TrueForAll(task => task.Task.IsCompleted));
        foreach (var (name, task) in _tasks)
        {
            if (task.Exception is { } failure) Fail($"{name} failed: {failure.InnerException}");
            if (name is Main && task.IsCanceled) Fail($"{name} was cancelled before it completed its checks");
        }
    }

    private string Waiting() => string.Join(", ", _tasks.Where(task => !task.Task.IsCompleted).Select(task => task.Name).Concat(_fibers.Where(fiber => !fiber.HasEnded && !_pumps.Contains(fiber)).Select(fiber => fiber.Name)));

    private void Fail(string message)
    {
        _exploration.Assert(false, string.Create(CultureInfo.InvariantCulture, $"{message} (step {_steps}, {Time.Now.TotalMilliseconds} ms)"));
        throw new CheckFailedException(message);   // unreachable if the failed assertion ends the iteration
    }

    private static ulong Mixed(ulong value)
    {
        value *= 0x9E3779B97F4A7C15;
        return (value ^ (value >> 29)) + 1;
    }

    /// <summary>The kind of work that a step runs.</summary>
    private enum Kind
    {
        Continuation,
        Thread,
        Timer,
        Time,
    }

    private sealed record Work(int Event, int Place, SendOrPostCallback Callback, object? State, SynchronizationContext? Context)
    {
        public bool Equals(Work? other) => ReferenceEquals(this, other);

        public override int GetHashCode() => Event;
    }

    /// <summary>The synchronization context of an actor without its own thread. Each continuation becomes a step.</summary>
    private sealed class ActorContext(World world, int place) : SynchronizationContext
    {
        public override void Post(SendOrPostCallback d, object? state) => world.Queue(place, d, state, this);

        public override void Send(SendOrPostCallback d, object? state) => throw new NotSupportedException("an actor must not wait synchronously for another actor within a step");

        public override SynchronizationContext CreateCopy() => this;
    }

    /// <summary>The synchronization context of an actor with its own thread. Continuations are queued for that thread.</summary>
    private sealed class PumpContext : SynchronizationContext
    {
        public Queue<(SendOrPostCallback Callback, object? State)> Waiting { get; } = new();

        public override void Post(SendOrPostCallback d, object? state) => Waiting.Enqueue((d, state));

        public override void Send(SendOrPostCallback d, object? state) => throw new NotSupportedException("an actor must not wait synchronously for another actor within a step");

        public override SynchronizationContext CreateCopy() => this;
    }

    /// <summary>A task scheduler that runs each task as a separate step.</summary>
    private sealed class WorldScheduler(World world) : TaskScheduler
    {
        private readonly ActorContext _context = new(world, TimePlace);

        protected override void QueueTask(Task task) => _context.Post(_ => TryExecuteTask(task), null);

        protected override bool TryExecuteTaskInline(Task task, bool taskWasPreviouslyQueued) => false;

        protected override IEnumerable<Task> GetScheduledTasks() => [];
    }
}

/// <summary>Thrown when a suite's check fails, which ends the iteration.</summary>
internal sealed class CheckFailedException(string message) : Exception(message);

using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;

namespace Membership.Exploration.Hosts.Steering;

/// <summary>A cooperatively scheduled thread of the code under test. Each step runs it from one wait to the next.</summary>
/// <remarks>
/// A fiber has its own OS thread, because its code may block anywhere. Only one fiber of a <see cref="DeterministicRuntime"/> runs at a
/// time.
/// </remarks>
internal sealed class Fiber
{
    private readonly DeterministicRuntime _world;
    private readonly PooledThread _worker;
    private readonly Action _body;
    private Func<bool> _isEnabled = static () => true;
    private Func<long> _nextDue = static () => long.MaxValue;
    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private bool _isAbandoned;

    public Fiber(DeterministicRuntime world, string name, int location, Action body)
    {
        (_world, Name, Location, _body) = (world, name, location, body);
        _worker = PooledThread.Rent();
        _worker.SetJob(RunBody);
    }

    /// <summary>The fiber's name in failure messages.</summary>
    public string Name { get; }

    /// <summary>The location that the explorer sees for this fiber's steps.</summary>
    public int Location { get; }

    /// <summary>The event id of the fiber's next step, or null until that step has been offered to the explorer.</summary>
    public int? NextEventId { get; set; }

    /// <summary>A task that completes when the fiber's body has returned.</summary>
    public Task Completion => _ended.Task;

    /// <summary>Whether the fiber's body has returned.</summary>
    public bool HasEnded { get; private set; }

    /// <summary>The exception that the fiber's body threw, or null.</summary>
    public Exception? Failure { get; private set; }

    /// <summary>Whether the fiber is ready to run.</summary>
    public bool IsEnabled => !HasEnded && _isEnabled();

    /// <summary>Whether the fiber is stopped at a preemption point, where it waits for nothing but other fibers may run first.</summary>
    public bool IsPaused { get; private set; }

    /// <summary>The virtual time in nanoseconds at which the fiber's wait times out.</summary>
    public long NextDue => HasEnded ? long.MaxValue : _nextDue();

    /// <summary>Whether the calling thread is this fiber's thread.</summary>
    public bool IsCurrent => _worker.IsCurrent;

    /// <summary>Runs the fiber until its next wait. Called by the <see cref="DeterministicRuntime"/>.</summary>
    public void Resume()
    {
        if (!HasEnded) _worker.Resume();
    }

    /// <summary>Yields at a preemption point, so that other fibers may run. Called on the fiber's own thread.</summary>
    public void Pause()
    {
        IsPaused = true;
        Wait(static () => true, static () => long.MaxValue);
        IsPaused = false;
    }

    /// <summary>Blocks the fiber until a task completes. Called on the fiber's own thread.</summary>
    public void Await(Task task) => Wait(() => task.IsCompleted, static () => long.MaxValue);

    /// <summary>Blocks the fiber until the explorer schedules it again. Called on the fiber's own thread.</summary>
    /// <param name="isEnabled">Returns whether the fiber is ready to continue.</param>
    /// <param name="nextDue">Returns the virtual time in nanoseconds at which the wait times out.</param>
    public void Wait(Func<bool> isEnabled, Func<long> nextDue)
    {
        if (_isAbandoned) throw new FiberAbandonedException();
        (_isEnabled, _nextDue) = (isEnabled, nextDue);
        _worker.Yield();
        (_isEnabled, _nextDue) = (static () => true, static () => long.MaxValue);
        if (_isAbandoned) throw new FiberAbandonedException();
    }

    /// <summary>Terminates the fiber by throwing from its current wait, for example at the end of the iteration.</summary>
    public void Abandon()
    {
        if (_isAbandoned) return;
        _isAbandoned = true;
        while (!HasEnded) _worker.Resume();
        _worker.ReturnToPool();
    }

    private void RunBody()
    {
        try
        {
            DeterministicShims.World = _world;
            if (!_isAbandoned) _body();
        }
        catch (FiberAbandonedException)
        {
            // Expected: Abandon terminated the fiber.
        }
        catch (Exception failure)
        {
            Failure = failure;
        }

        HasEnded = true;
        _ended.TrySetResult();
    }

    /// <summary>A pooled OS thread that runs one fiber at a time.</summary>
    [SuppressMessage("Design", "CA1001", Justification = "The instance lives until the process exits.")]
    private sealed class PooledThread
    {
        private static readonly ConcurrentBag<PooledThread> Idle = [];

        private readonly SemaphoreSlim _resumed = new(0);
        private readonly SemaphoreSlim _yielded = new(0);
        private readonly Thread _thread;
        private Action? _job;

        private PooledThread()
        {
            _thread = new Thread(Run) { IsBackground = true, Name = "fiber" };
            _thread.Start();
        }

        public bool IsCurrent => Thread.CurrentThread == _thread;

        public static PooledThread Rent() => Idle.TryTake(out var idle) ? idle : new PooledThread();

        public void SetJob(Action job) => _job = job;

        public void Resume()
        {
            _resumed.Release();
            _yielded.Wait();
        }

        public void Yield()
        {
            _yielded.Release();
            _resumed.Wait();
        }

        public void ReturnToPool() => Idle.Add(this);

        private void Run()
        {
            while (true)
            {
                _resumed.Wait();
                _job!();   // Begin sets the job before the first Resume
                _yielded.Release();
            }
        }
    }
}

/// <summary>Unwinds the stack of a fiber that has been abandoned, for example because its iteration has ended.</summary>
internal sealed class FiberAbandonedException : Exception;

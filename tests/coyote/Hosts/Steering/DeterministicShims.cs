namespace Membership.Exploration.Hosts.Steering;

/// <summary>
/// Deterministic replacements for calls to the thread pool, clocks and the operating system. The rewritten assemblies call these methods,
/// which are matched by name and parameters.
/// </summary>
public static class DeterministicShims
{
    [ThreadStatic]
    private static DeterministicRuntime? _world;

    /// <summary>The world in which the current thread runs, or null if it runs outside any world.</summary>
    internal static DeterministicRuntime? WorldOrNull => _world;

    /// <summary>The world in which the current thread runs. The getter throws if there is none.</summary>
    internal static DeterministicRuntime World
    {
        get => _world ?? throw new InvalidOperationException("rewritten code is running on a thread that has no World");
        set => _world = value;
    }

    /// <summary>Replaces <c>TaskScheduler.Default</c> with the world's scheduler.</summary>
    public static TaskScheduler get_Default() => World.Scheduler;

    /// <summary>Replaces <c>TimeProvider.System</c> with the world's virtual time.</summary>
    public static TimeProvider get_System() => World.Time;

    /// <summary>Replaces <c>Stopwatch.GetTimestamp</c> with the world's virtual time in nanoseconds.</summary>
    public static long GetTimestamp() => World.Time.GetTimestamp();

    /// <summary>Replaces <c>Stopwatch.GetElapsedTime</c> with the elapsed virtual time.</summary>
    public static TimeSpan GetElapsedTime(long since) => World.Time.GetElapsedTime(since);

    /// <summary>Replaces <c>SleepMeter.Read</c> with the virtual time of a host that never sleeps.</summary>
    public static (long MonotonicNs, long SleptNs) Read(KeeperContract.SleepMeter meter) => (GetTimestamp(), 0);

    /// <summary>Replaces <c>Libc.TrySetNice</c>. Reports success without changing the process priority.</summary>
    public static bool TrySetNice(int nice) => true;

    /// <summary>Replaces <c>Libc.UseExactTimers</c>. Does nothing, because virtual timers are already exact.</summary>
    public static void UseExactTimers()
    {
    }

    /// <summary>Marks a preemption point, at which the explorer may run another thread first.</summary>
    public static void Point() => _world?.OnPreemptionPoint();

    /// <summary>Replaces <c>Task.Run</c>. Runs the asynchronous function as an actor that the explorer schedules.</summary>
    public static Task Run(Func<Task?> start) => World.StartActor("run", async () => await (start() ?? Task.CompletedTask));

    /// <inheritdoc cref="Run(Func{Task})"/>
    public static Task Run(Func<Task?> start, CancellationToken cancellationToken) =>
        cancellationToken.IsCancellationRequested ? Task.FromCanceled(cancellationToken) : Run(start);

    /// <inheritdoc cref="Run(Func{Task})"/>
    public static async Task<T> Run<T>(Func<Task<T>> start)
    {
        T result = default!;
        await Run(async () => { result = await start(); });
        return result;
    }

    /// <summary>Replaces <c>Task.Run</c>. Runs the action as an actor that the explorer schedules.</summary>
    public static Task Run(Action act) => World.StartActor("run", () =>
    {
        act();
        return Task.CompletedTask;
    });

    /// <summary>Replaces <c>Task.Run</c>. Runs the function in a step that the explorer schedules.</summary>
    public static Task<T> Run<T>(Func<T> get, CancellationToken cancellationToken) =>
        Task.Factory.StartNew(get, cancellationToken, TaskCreationOptions.None, World.Scheduler);

    /// <summary>Replaces <c>Task.Run</c>. Runs the action as a step that the explorer schedules.</summary>
    public static Task Run(Action act, CancellationToken cancellationToken) =>
        Task.Factory.StartNew(act, cancellationToken, TaskCreationOptions.None, World.Scheduler);

    /// <summary>Replaces <c>ThreadPool.UnsafeQueueUserWorkItem</c>. Runs the work item as an actor that the explorer schedules.</summary>
    public static bool UnsafeQueueUserWorkItem<T>(Action<T> act, T state, bool preferLocal)
    {
        _ = Run(() => act(state));
        return true;
    }

    /// <summary>Replaces <c>CancellationTokenSource.CancelAsync</c>. Runs the cancellation callbacks in a separate step.</summary>
    public static Task CancelAsync(CancellationTokenSource source) => World.StartActor("cancel", () =>
    {
        source.Cancel();
        return Task.CompletedTask;
    });

    /// <summary>Replaces <c>Task.WaitAsync</c>, so that the explorer schedules the continuation.</summary>
    public static Task WaitAsync(Task task, CancellationToken cancellationToken) =>
        WaitAsync(task, Timeout.InfiniteTimeSpan, World.Time, cancellationToken);

    /// <summary>Replaces <c>Task.WaitAsync</c>, so that the explorer schedules the continuation.</summary>
    public static Task WaitAsync(Task task, TimeSpan timeout, TimeProvider time) => WaitAsync(task, timeout, time, CancellationToken.None);

    /// <summary>Replaces <c>Task.WaitAsync</c>, so that the explorer schedules the continuation.</summary>
    public static Task WaitAsync(Task task, TimeSpan timeout, TimeProvider time, CancellationToken cancellationToken)
    {
        if (task.IsCompleted) return task;
        if (cancellationToken.IsCancellationRequested) return Task.FromCanceled(cancellationToken);
        return WaitAsync(AsResult(task), timeout, time, cancellationToken);

        static async Task<bool> AsResult(Task task)
        {
            await task;
            return true;
        }
    }

    /// <summary>Replaces <c>Task.WaitAsync</c>, so that the explorer schedules the continuation.</summary>
    public static Task<T> WaitAsync<T>(Task<T> task, CancellationToken cancellationToken) =>
        WaitAsync(task, Timeout.InfiniteTimeSpan, World.Time, cancellationToken);

    /// <summary>Replaces <c>Task.WaitAsync</c>, so that the explorer schedules the continuation.</summary>
    public static Task<T> WaitAsync<T>(Task<T> task, TimeSpan timeout, TimeProvider time) =>
        WaitAsync(task, timeout, time, CancellationToken.None);

    /// <summary>Replaces <c>Task.WaitAsync</c>, so that the explorer schedules the continuation.</summary>
    public static Task<T> WaitAsync<T>(Task<T> task, TimeSpan timeout, CancellationToken cancellationToken) =>
        WaitAsync(task, timeout, World.Time, cancellationToken);

    /// <summary>Replaces <c>Task.WaitAsync</c>, so that the explorer schedules the continuation.</summary>
    public static async Task<T> WaitAsync<T>(Task<T> task, TimeSpan timeout, TimeProvider time, CancellationToken cancellationToken)
    {
        if (task.IsCompleted) return await task;
        cancellationToken.ThrowIfCancellationRequested();
        var completion = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var cancelled = cancellationToken.UnsafeRegister(
            static (source, token) => ((TaskCompletionSource)source!).TrySetCanceled(token), completion);
        await using var timer = timeout == Timeout.InfiniteTimeSpan
            ? null
            : time.CreateTimer(
                static source => ((TaskCompletionSource)source!).TrySetException(new TimeoutException()), completion, timeout,
                Timeout.InfiniteTimeSpan);
        SignalWhenCompleted(task, completion);
        await completion.Task;
        return await task;
    }

    /// <summary>Replaces <c>Task.WhenAny</c>, so that the explorer schedules the continuation.</summary>
    public static Task<Task> WhenAny(Task first, Task second) => WhenAny([first, second]);

    /// <summary>Replaces <c>Task.WhenAny</c>, so that the explorer schedules the continuation.</summary>
    public static Task<Task> WhenAny(ReadOnlySpan<Task> tasks) => WhenAny(tasks.ToArray());

    /// <summary>Replaces <c>Task.WhenAny</c>, so that the explorer schedules the continuation.</summary>
    public static async Task<Task> WhenAny(Task[] tasks)
    {
        var ended = Array.Find(tasks, static task => task.IsCompleted);
        if (ended is not null) return ended;
        var first = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        foreach (var task in tasks) SignalWhenCompleted(task, first);
        await first.Task;
        // Not null, because the wait ends only after one of the tasks has completed.
        return Array.Find(tasks, static task => task.IsCompleted)!;
    }

    /// <summary>Replaces <c>Task.WhenAll</c>, so that the explorer schedules the continuation.</summary>
    public static Task WhenAll(IEnumerable<Task> tasks) => WhenAll(tasks.ToArray());

    /// <summary>Replaces <c>Task.WhenAll</c>, so that the explorer schedules the continuation.</summary>
    public static Task WhenAll(ReadOnlySpan<Task> tasks) => WhenAll(tasks.ToArray());

    /// <summary>Replaces <c>Task.WhenAll</c>, so that the explorer schedules the continuation.</summary>
    public static async Task WhenAll(Task[] tasks)
    {
        foreach (var task in tasks)
        {
            var ended = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            SignalWhenCompleted(task, ended);
            await ended.Task;
        }

        await Task.WhenAll(tasks);   // all tasks have completed, so this only aggregates their exceptions
    }

    /// <summary>Replaces <c>Task.WhenAny</c>, so that the explorer schedules the continuation.</summary>
    public static async Task<Task<T>> WhenAny<T>(Task<T> first, Task<T> second) => (Task<T>)await WhenAny([first, second]);

    /// <summary>Replaces <c>Task.WhenAll</c>, so that the explorer schedules the continuation.</summary>
    public static async Task<T[]> WhenAll<T>(IEnumerable<Task<T>> tasks)
    {
        Task<T>[] all = [.. tasks];
        await WhenAll((Task[])all);
        return await Task.WhenAll(all);
    }

    private static async void SignalWhenCompleted(Task task, TaskCompletionSource to)
    {
        try
        {
            await task;
        }
        catch (Exception)
        {
            // The waiting code observes the exception on the original task.
        }

        to.TrySetResult();
    }
}

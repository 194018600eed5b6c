namespace Membership.Requests;

/// <summary>
/// Wakes all waiting tasks after new data has been published. With no waiters, raising the signal costs only a memory barrier.
/// </summary>
/// <remarks>
/// To avoid a lost wakeup, a waiter first arms the signal, then checks its condition, then waits. Anything published after the check finds
/// the signal armed. Continuations run on the thread pool. They run on the raising thread only if that thread calls
/// <see cref="RaiseInline"/>.
/// </remarks>
public sealed class BatchSignal
{
    private TaskCompletionSource? _waiterCompletion;

    /// <summary>Returns true if the waiter currently has so little work that the ring thread may run it inline. Null means never.</summary>
    public Func<bool>? CanRunInline { get; set; }

    /// <summary>True while this signal is queued to be raised at the end of the ring thread's current iteration.</summary>
    public bool IsQueued { get; set; }

    /// <summary>Returns a task that completes at the next <see cref="Raise"/>.</summary>
    public Task WaitForNextRaise()
    {
        var armed = Volatile.Read(ref _waiterCompletion);
        if (armed is not null) return armed.Task;
        var created =
            new TaskCompletionSource(CanRunInline is null ? TaskCreationOptions.RunContinuationsAsynchronously : TaskCreationOptions.None);
        return (Interlocked.CompareExchange(ref _waiterCompletion, created, null) ?? created).Task;
    }

    /// <summary>Wakes the waiters on the thread pool. They see all writes made before this call.</summary>
    public void Raise()
    {
        if (TakeWaiterCompletion() is not { } armed) return;
        if (armed.Task.CreationOptions.HasFlag(TaskCreationOptions.RunContinuationsAsynchronously)) armed.TrySetResult();
        else ThreadPool.UnsafeQueueUserWorkItem(static armed => armed.TrySetResult(), armed, preferLocal: false);
    }

    /// <summary>
    /// Wakes the waiters, and runs their continuations on the calling thread if <see cref="CanRunInline"/> was set when they armed the
    /// signal.
    /// </summary>
    public void RaiseInline() => TakeWaiterCompletion()?.TrySetResult();

    private TaskCompletionSource? TakeWaiterCompletion()
    {
        Interlocked.MemoryBarrier();
        return Volatile.Read(ref _waiterCompletion) is null ? null : Interlocked.Exchange(ref _waiterCompletion, null);
    }
}

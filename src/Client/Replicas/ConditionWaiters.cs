namespace Membership.Client.Replicas;

/// <summary>Tasks that wait for conditions on a replica. Guarded by the driver's lock.</summary>
internal sealed class ConditionWaiters
{
    private readonly List<(Func<bool> Condition, TaskCompletionSource Done)> _waiters = [];

    public Task WaitAsync(Func<bool> condition, CancellationToken cancellationToken)
    {
        if (cancellationToken.IsCancellationRequested) return Task.FromCanceled(cancellationToken);
        if (condition()) return Task.CompletedTask;
        var done = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _waiters.Add((condition, done));
        return cancellationToken.CanBeCanceled ? WaitCancelablyAsync(done, cancellationToken) : done.Task;
    }

    public void Evaluate() => _waiters.RemoveAll(static waiter =>
    {
        try
        {
            if (!waiter.Done.Task.IsCompleted && waiter.Condition()) waiter.Done.TrySetResult();
        }
        catch (Exception thrown)
        {
            waiter.Done.TrySetException(thrown);
        }
        return waiter.Done.Task.IsCompleted;
    });

    public void Fail(Exception cause)
    {
        foreach (var (_, done) in _waiters) done.TrySetException(cause);
    }

    private static async Task WaitCancelablyAsync(TaskCompletionSource done, CancellationToken cancellationToken)
    {
        using var registration = cancellationToken.UnsafeRegister((_, token) => done.TrySetCanceled(token), null);
        await done.Task.ConfigureAwait(false);
    }
}

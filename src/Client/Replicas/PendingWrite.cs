namespace Membership.Client.Replicas;

/// <summary>A write and the task that its caller awaits.</summary>
/// <param name="isLone">True if no earlier write is outstanding, so the caller may be resumed on the session's reader thread.</param>
internal sealed class PendingWrite<TResult>(byte[] command, long startedAt, bool isLone, ReplicaReporter reporter)
    : TaskCompletionSource<TResult>, IReplicaWrite, IResumableWaiter
{
    private CancellationTokenRegistration _cancellation;
    private TResult _result = default!;   // SetOutcome precedes its use.
    private Exception? _failure;
    private volatile bool _isCanceled;

    public byte[] Command => command;

    public long StartedAt => startedAt;

    public bool IsLone { get; } = isLone;

    public bool IsAbandoned => _failure is not null || _isCanceled || Task.IsCompleted;

    public void CancelWith(CancellationToken cancellationToken) => _cancellation = cancellationToken.UnsafeRegister(
        static (write, token) => ((PendingWrite<TResult>)write!).Cancel(token), this);   // The state is this write.

    public void SetOutcome(TResult result, Exception? thrown) => (_result, _failure) = (result, _failure ?? thrown);

    public void Fail(ReplicatedWriteException failure)
    {
        if (IsAbandoned) return;
        _failure = failure;
        reporter.OnWriteFailed(failure);
        Resume(inline: false);
    }

    public void Resume(bool inline)
    {
        if (inline) Complete();
        else ThreadPool.UnsafeQueueUserWorkItem(static write => write.Complete(), this, preferLocal: false);
    }

    // One token may cancel many pipelined writes, whose callers must not run one after the other on its thread.
    private void Cancel(CancellationToken token)
    {
        _isCanceled = true;
        if (IsLone) TrySetCanceled(token);
        else ThreadPool.UnsafeQueueUserWorkItem(write => write.TrySetCanceled(token), this, preferLocal: false);
    }

    private void Complete()
    {
        _cancellation.Unregister();
        if (_failure is null) TrySetResult(_result);
        else TrySetException(_failure);
    }
}

using System.Collections.Concurrent;

namespace Membership.Client.Replicas;

/// <summary>Resumes the callers of applied writes on the thread pool, many in one work item.</summary>
/// <remarks>While callers remain, another work item is queued, so that a caller that blocks its thread delays no other.</remarks>
internal sealed class WriteCompletions
{
    private readonly ConcurrentQueue<IResumableWaiter> _applied = new();
    private int _isQueued;

    public void Add(IResumableWaiter write) => _applied.Enqueue(write);

    /// <summary>Resumes the callers that were added.</summary>
    public void Start()
    {
        if (Volatile.Read(ref _isQueued) == 0 && !_applied.IsEmpty && Interlocked.Exchange(ref _isQueued, 1) == 0)
            ThreadPool.UnsafeQueueUserWorkItem(static completions => completions.Execute(), this, preferLocal: false);
    }

    private void Execute()
    {
        Interlocked.Exchange(ref _isQueued, 0);
        while (_applied.TryDequeue(out var write))
        {
            Start();
            write.Resume(inline: true);
        }
    }
}

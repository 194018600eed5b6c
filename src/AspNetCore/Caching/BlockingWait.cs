namespace Membership.AspNetCore.Caching;

/// <summary>Blocks for an operation of the cache without starving the thread pool, on which that operation depends.</summary>
/// <remarks>
/// Sessions call the blocking <c>Get</c>. While the cache waits, requests would occupy every thread, and the renewal of the read lease or
/// the change of the list would queue behind them. The pool adds only a few threads a second by itself, so each waiter lends it one.
/// </remarks>
internal static class BlockingWait
{
    private const int LentThreadsMax = 1000;

    /// <summary>An ordinary write ends sooner, and leaves the pool's settings alone.</summary>
    private const int PatienceMilliseconds = 5;

    private static readonly Lock Gate = new();
    private static int _lent;

    /// <summary>Returns when a task has ended, and throws its exception.</summary>
    public static void Wait(Task task)
    {
        bool hasLent = Thread.CurrentThread.IsThreadPoolThread && Task.WaitAny([task], PatienceMilliseconds) < 0 && TryLend(1);
        try
        {
            task.GetAwaiter().GetResult();
        }
        finally
        {
            if (hasLent) TryLend(-1);
        }
    }

    private static bool TryLend(int count)
    {
        lock (Gate)
        {
            ThreadPool.GetMinThreads(out int workers, out int completionPorts);
            if (_lent + count > LentThreadsMax || !ThreadPool.SetMinThreads(workers + count, completionPorts)) return false;
            _lent += count;
            return true;
        }
    }
}

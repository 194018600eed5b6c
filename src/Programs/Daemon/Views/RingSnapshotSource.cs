using Membership.Daemon.Ring;

namespace Membership.Daemon.Views;

/// <summary>Requests snapshots from the ring thread, and falls back to the last snapshot after a short timeout.</summary>
/// <remarks>Concurrent callers share one pending query, so that queries do not pile up while the ring thread is stalled.</remarks>
internal sealed class RingSnapshotSource<T>(Func<CancellationToken, Task<T>> query, TimeProvider time)
    where T : class
{
    /// <summary>How long to wait for the ring thread before returning the last snapshot instead.</summary>
    public static readonly TimeSpan QueryTimeout = TimeSpan.FromSeconds(1);

    private Task<T>? _pendingQuery;
    private T? _last;

    /// <summary>Returns a snapshot (null if none was ever taken) and whether the ring thread has just produced it.</summary>
    /// <exception cref="RingStoppedException">The ring thread has stopped.</exception>
    public async Task<(T? Snapshot, bool IsFresh)> GetAsync(CancellationToken cancellationToken)
    {
        var pendingQuery = Volatile.Read(ref _pendingQuery);
        if (pendingQuery is null)
        {
            pendingQuery = query(CancellationToken.None);
            _ = Interlocked.CompareExchange(ref _pendingQuery, pendingQuery, null);
        }
        try
        {
            var snapshot = await pendingQuery.WaitAsync(QueryTimeout, time, cancellationToken);
            Volatile.Write(ref _last, snapshot);
            _ = Interlocked.CompareExchange(ref _pendingQuery, null, pendingQuery);
            return (snapshot, true);
        }
        catch (TimeoutException)
        {
            return (Volatile.Read(ref _last), false);
        }
        catch (RingStoppedException)
        {
            _ = Interlocked.CompareExchange(ref _pendingQuery, null, pendingQuery);
            throw;
        }
    }
}

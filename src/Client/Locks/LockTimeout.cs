namespace Membership.Client;

/// <summary>Implements the <c>timeout</c> argument of the acquire methods.</summary>
internal static class LockTimeout
{
    /// <summary>Runs an acquire and returns its handle, or null if the timeout passes first.</summary>
    /// <param name="acquire">Requests the lock. If its first argument is true, it returns null instead of waiting for a holder.</param>
    public static async Task<T?> TryAcquireAsync<T>(
        Func<bool, CancellationToken, Task<T?>> acquire, TimeSpan timeout, TimeProvider time, CancellationToken cancellationToken)
        where T : class
    {
        if (timeout != Timeout.InfiniteTimeSpan) ArgumentOutOfRangeException.ThrowIfLessThan(timeout, TimeSpan.Zero);
        if (timeout == TimeSpan.Zero) return await acquire(true, cancellationToken).ConfigureAwait(false);
        using var limit = new CancellationTokenSource(Delays.ToTimeout(timeout), time);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, limit.Token);
        try
        {
            return await acquire(false, linked.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (linked.IsCancellationRequested)
        {
            cancellationToken.ThrowIfCancellationRequested();
            return null;
        }
    }

    public static TimeoutException CreateException(string names, TimeSpan timeout) =>
        new($"Acquiring {names}: not granted within {timeout.TotalMilliseconds} ms. Call WhyAsync to see what is blocking the request.");
}

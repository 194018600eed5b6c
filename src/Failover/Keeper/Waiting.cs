namespace Membership.Keeper;

/// <summary>Waits that .NET does not offer on a <see cref="TimeProvider"/>.</summary>
internal static class Waiting
{
    /// <summary>Evaluates the condition at once and then after each interval, until it holds.</summary>
    public static Task PollUntilAsync(
        this TimeProvider time, Func<bool> condition, TimeSpan interval, CancellationToken cancellationToken) =>
        time.PollUntilAsync(condition, interval, TimeSpan.MaxValue, cancellationToken);

    /// <summary>Evaluates the condition at once and then after each interval, until it holds or the limit has passed.</summary>
    /// <param name="limit">The time after which no further interval begins. With zero or less, the condition is evaluated once.</param>
    /// <returns>Whether the condition holds.</returns>
    public static async Task<bool> PollUntilAsync(
        this TimeProvider time, Func<bool> condition, TimeSpan interval, TimeSpan limit, CancellationToken cancellationToken)
    {
        var startedAt = time.GetTimestamp();
        while (!condition())
        {
            if (time.GetElapsedTime(startedAt) >= limit) return false;
            await Task.Delay(interval, time, cancellationToken);
        }

        return true;
    }

    /// <summary>Enters the semaphore, or returns false if the timeout passes first.</summary>
    public static async Task<bool> WaitAsync(
        this SemaphoreSlim semaphore, TimeSpan timeout, TimeProvider time, CancellationToken cancellationToken)
    {
        if (await semaphore.WaitAsync(TimeSpan.Zero, cancellationToken)) return true;
        using var expiry = new CancellationTokenSource(timeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, expiry.Token);
        try
        {
            await semaphore.WaitAsync(either.Token);
            return true;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return false;
        }
    }
}

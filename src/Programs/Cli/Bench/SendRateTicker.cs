namespace Membership.Cli.Bench;

/// <summary>Wakes a rate-limited sender every millisecond from a dedicated thread. The sender resumes on that thread.</summary>
/// <remarks>
/// .NET timers use a clock with 4 ms resolution on most kernels, and thread pool threads spin after each wake-up. Both would show up as
/// latency.
/// </remarks>
internal sealed class SendRateTicker : IDisposable
{
    private const int TickMs = 1;

    private TaskCompletionSource? _waiting;
    private volatile bool _isDisposed;

    public SendRateTicker() => new Thread(Run) { Name = "bench ticker", IsBackground = true }.Start();

    /// <summary>Waits for the next tick.</summary>
    public Task WaitForTickAsync(CancellationToken cancellationToken)
    {
        var waiting = new TaskCompletionSource();
        Volatile.Write(ref _waiting, waiting);
        return waiting.Task.WaitAsync(cancellationToken);
    }

    public void Dispose() => _isDisposed = true;

    private void Run()
    {
        while (!_isDisposed)
        {
            Thread.Sleep(TickMs);
            Interlocked.Exchange(ref _waiting, null)?.SetResult();
        }
    }
}

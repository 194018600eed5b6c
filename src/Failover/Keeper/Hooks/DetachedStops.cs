using System.Collections.Concurrent;

namespace Membership.Keeper.Hooks;

/// <summary>
/// The latest <c>stopped</c> or <c>faulted</c> command of each hook with <c>wait: false</c>. When this node gets the hook at once, as after
/// a pause, that command must not finish after the next one and undo it. Thread-safe.
/// </summary>
internal sealed class DetachedStops(TimeProvider time)
{
    /// <summary>Counted from the start of the command, which may never exit and is never killed.</summary>
    public static readonly TimeSpan WaitMax = TimeSpan.FromSeconds(10);

    private readonly ConcurrentDictionary<string, (Task Exited, long StartedAt)> _latest = new(StringComparer.Ordinal);

    public void Add(string hook, Task exited) => _latest[hook] = (exited, time.GetTimestamp());

    /// <summary>Waits for the hook's latest command. Returns false if that is still running after <see cref="WaitMax"/>.</summary>
    public async Task<bool> WaitAsync(string hook, CancellationToken cancellationToken)
    {
        if (!_latest.TryGetValue(hook, out var stop)) return true;
        if (WaitMax - time.GetElapsedTime(stop.StartedAt) is { Ticks: > 0 } left)
            await stop.Exited.WaitAsync(left, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellationToken.ThrowIfCancellationRequested();
        return stop.Exited.IsCompleted;
    }
}

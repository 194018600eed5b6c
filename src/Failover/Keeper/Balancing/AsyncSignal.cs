using System.Threading.Channels;

namespace Membership.Keeper.Balancing;

/// <summary>Wakes one task. A signal that is set while no task waits is remembered; repeated signals count as one.</summary>
internal sealed class AsyncSignal(TimeProvider time)
{
    private readonly Channel<bool> _signals = Channel.CreateBounded<bool>(1);
    private Task<bool>? _next;

    public void Set() => _signals.Writer.TryWrite(true);

    /// <summary>Returns true when the signal is set, or false after the timeout.</summary>
    public async Task<bool> WaitAsync(TimeSpan timeout, CancellationToken cancellationToken)
    {
        Task next = _next ??= _signals.Reader.ReadAsync(CancellationToken.None).AsTask();
        await next.WaitAsync(timeout, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellationToken.ThrowIfCancellationRequested();
        if (!next.IsCompleted) return false;
        _next = null;
        return true;
    }
}

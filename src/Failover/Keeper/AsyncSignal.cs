using System.Threading.Channels;

namespace Membership.Keeper;

/// <summary>Wakes one task. A signal that is set while no task waits is remembered; repeated signals count as one.</summary>
internal sealed class AsyncSignal(TimeProvider time)
{
    private readonly Channel<bool> _signals = Channel.CreateBounded<bool>(1);
    private Task<bool>? _next;

    public void Set() => _signals.Writer.TryWrite(true);

    /// <summary>Returns true when the signal is set, or false after the timeout.</summary>
    public async Task<bool> WaitAsync(TimeSpan timeout, CancellationToken cancellationToken)
    {
        var isSet = await TryWaitAsync(timeout, cancellationToken);
        cancellationToken.ThrowIfCancellationRequested();
        return isSet;
    }

    /// <summary>Returns true when the signal is set, or false after the timeout or on cancellation. Neither costs an exception.</summary>
    public async Task<bool> TryWaitAsync(TimeSpan timeout, CancellationToken cancellationToken)
    {
        Task next = _next ??= _signals.Reader.ReadAsync(CancellationToken.None).AsTask();
        using var expiry = new CancellationTokenSource(timeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, expiry.Token);
        await next.WaitAsync(either.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (cancellationToken.IsCancellationRequested || !next.IsCompleted) return false;
        _next = null;
        return true;
    }
}

using System.Runtime.ExceptionServices;
using System.Threading.Channels;

namespace Membership.Client;

/// <summary>
/// Lets the session's reader thread call an in-place message handler directly while the application's read loop is waiting.
/// </summary>
/// <remarks>
/// Order is preserved because the reader thread calls the handler only while no update is queued, and the loop withdraws the handler before
/// it reads the queue.
/// </remarks>
/// <param name="updates">The updates queued for the read loop.</param>
/// <param name="signal">The signal that wakes the read loop.</param>
internal sealed class InlineMessageHandler(ChannelReader<QueuedUpdate> updates, ReadSignal signal)
{
    private readonly Lock _dispatchGate = new();
    private volatile MessageInPlaceHandler? _handler;
    private ExceptionDispatchInfo? _handlerException;

    /// <summary>Whether the read loop is waiting. The value may be momentarily stale.</summary>
    public bool IsAvailable => _handler is not null;

    /// <summary>Waits for an update and makes the handler available in the meantime. Rethrows any exception from the handler.</summary>
    public async ValueTask WaitAsync(MessageInPlaceHandler handler)
    {
        _handler = handler;
        await signal.WaitAsync().ConfigureAwait(false);
        _handler = null;
        ExceptionDispatchInfo? thrown;
        // The lock waits for a handler call that is in progress.
        lock (_dispatchGate) (thrown, _handlerException) = (_handlerException, null);
        thrown?.Throw();
    }

    /// <summary>
    /// Passes messages to the handler while it is available, until the given <see cref="Environment.TickCount64"/> deadline.
    /// </summary>
    public void Dispatch(ref MessageBatch run, long deadline)
    {
        lock (_dispatchGate)
        {
            if (_handler is null || _handlerException is not null || updates.TryPeek(out _)) return;
            try
            {
                while (run.UndispatchedCount > 0 && _handler is { } handler && Environment.TickCount64 < deadline)
                    run.DispatchNext(handler);
            }
            catch (Exception thrown)
            {
                _handlerException = ExceptionDispatchInfo.Capture(thrown);
                signal.Raise(inline: false);
            }
        }
    }
}

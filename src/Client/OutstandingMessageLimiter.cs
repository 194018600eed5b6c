namespace Membership.Client;

/// <summary>Limits the number and total size of outstanding messages. Senders over the limit wait in FIFO order.</summary>
/// <remarks>
/// Thread-safe. A message larger than the byte limit is admitted alone. After the gate is closed, all current and future waits return
/// false.
/// </remarks>
internal sealed class OutstandingMessageLimiter(int maxMessages, long maxBytes)
{
    private readonly Lock _lock = new();
    private readonly LinkedList<Waiter> _waiters = [];
    private int _messageCount;
    private long _outstandingBytes;
    private bool _closed;

    /// <summary>Admits a message without waiting. Returns false if it would have to wait or the gate is closed.</summary>
    public bool TryEnter(long bytes)
    {
        lock (_lock)
        {
            if (_closed || _waiters.Count > 0 || !HasCapacity(bytes)) return false;
            Reserve(bytes);
            return true;
        }
    }

    /// <summary>
    /// Waits until the message is admitted. Returns false if the gate is closed. A canceled wait does not admit the message.
    /// </summary>
    public async ValueTask<bool> EnterAsync(long bytes, CancellationToken cancellationToken)
    {
        LinkedListNode<Waiter> waiterNode;
        lock (_lock)
        {
            if (_closed) return false;
            if (_waiters.Count == 0 && HasCapacity(bytes))
            {
                Reserve(bytes);
                return true;
            }
            waiterNode = _waiters.AddLast(new Waiter(bytes));
        }

        await using var registration = cancellationToken.UnsafeRegister(_ => CancelWait(waiterNode, cancellationToken), null)
            .ConfigureAwait(false);
        return await waiterNode.Value.Entered.Task.ConfigureAwait(false);
    }

    public void Exit(long bytes)
    {
        lock (_lock)
        {
            _messageCount--;
            _outstandingBytes -= bytes;
            AdmitWaiters();
        }
    }

    public void Close()
    {
        lock (_lock)
        {
            _closed = true;
            foreach (var waiter in _waiters) waiter.Entered.TrySetResult(false);
            _waiters.Clear();
        }
    }

    private bool HasCapacity(long bytes) => _messageCount < maxMessages && (_outstandingBytes + bytes <= maxBytes || _messageCount == 0);

    private void Reserve(long bytes)
    {
        _messageCount++;
        _outstandingBytes += bytes;
    }

    private void AdmitWaiters()
    {
        while (_waiters.First is { } first && HasCapacity(first.Value.Bytes))
        {
            _waiters.RemoveFirst();
            Reserve(first.Value.Bytes);
            first.Value.Entered.TrySetResult(true);
        }
    }

    private void CancelWait(LinkedListNode<Waiter> waiterNode, CancellationToken cancellationToken)
    {
        lock (_lock)
        {
            if (waiterNode.List is null) return;   // The waiter was already admitted, or the gate was closed.
            _waiters.Remove(waiterNode);
            waiterNode.Value.Entered.TrySetCanceled(cancellationToken);
            AdmitWaiters();
        }
    }

    private sealed record Waiter(long Bytes)
    {
        public TaskCompletionSource<bool> Entered { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}

namespace Membership.Client;

/// <summary>The receive window. Tracks the bytes received but not yet read, and the flow control credit owed to the daemon. Independent of any connection.</summary>
/// <remarks>Thread-safe. Events from a lost connection occupy the window until they are read but earn no credit, so a new connection opens with the remaining capacity.</remarks>
internal sealed class ReadWindow(long bytes)
{
    /// <summary>A new connection is not opened while more than this fraction of the window is unread.</summary>
    private const double UnreadMaxToOpen = 0.75;

    /// <summary>Credit is sent immediately once it reaches the window size divided by this number. Smaller amounts wait for <see cref="RequestCreditFlush"/>.</summary>
    private const int CreditThresholdDivisor = 16;

    private readonly Lock _gate = new();
    private TaskCompletionSource? _capacityAvailable;
    private int _connection;
    private long _unread;
    private long _pendingCredit;
    private bool _isFlushRequested;

    /// <summary>The bytes received but not yet read, across all connections.</summary>
    public long Unread
    {
        get
        {
            lock (_gate) return _unread;
        }
    }

    /// <summary>The sequence number of the current connection.</summary>
    public int Connection
    {
        get
        {
            lock (_gate) return _connection;
        }
    }

    /// <summary>Starts a new connection and returns the window size in bytes that it should request.</summary>
    public uint Open()
    {
        lock (_gate)
        {
            _connection++;
            _pendingCredit = 0;
            _isFlushRequested = false;
            return (uint)(bytes - Math.Min(_unread, (long)(bytes * UnreadMaxToOpen)));
        }
    }

    /// <summary>Completes when enough has been read to open a new connection.</summary>
    public Task WaitForCapacityAsync()
    {
        lock (_gate)
        {
            if (HasCapacityToOpen) return Task.CompletedTask;
            _capacityAvailable ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            return _capacityAvailable.Task;
        }
    }

    /// <summary>Records the bytes of an event that was received and is not yet read.</summary>
    public void OnReceived(long cost)
    {
        lock (_gate) _unread += cost;
        ClientTelemetry.RecordQueuedBytes(cost);
    }

    /// <summary>Records that an event from the given connection was read. Returns true if enough credit has accumulated to send it immediately.</summary>
    public bool OnRead(long cost, int connection)
    {
        ClientTelemetry.RecordQueuedBytes(-cost);
        lock (_gate)
        {
            _unread -= cost;
            if (_capacityAvailable is not null && HasCapacityToOpen)
            {
                _capacityAvailable.TrySetResult();
                _capacityAvailable = null;
            }
            if (connection != _connection) return false;
            _pendingCredit += cost;
            return _pendingCredit >= bytes / CreditThresholdDivisor;
        }
    }

    /// <summary>Makes the accumulated credit due now, however small it is.</summary>
    public void RequestCreditFlush()
    {
        lock (_gate) _isFlushRequested = true;
    }

    /// <summary>Returns and resets the credit to send to the daemon now, or 0 if none is due.</summary>
    public ulong TakeCredit()
    {
        lock (_gate)
        {
            if (_pendingCredit < bytes / CreditThresholdDivisor && !_isFlushRequested) return 0;
            long due = _pendingCredit;
            _pendingCredit = 0;
            _isFlushRequested = false;
            return (ulong)due;
        }
    }

    private bool HasCapacityToOpen => _unread <= bytes * UnreadMaxToOpen;
}

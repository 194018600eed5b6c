namespace Membership.Client;

/// <summary>
/// The receive window. Tracks the bytes received but not yet read, and the flow control credit owed to the daemon. Independent of any
/// connection.
/// </summary>
/// <remarks>
/// Thread-safe. Events from a lost connection occupy the window until they are read but earn no credit, so a new connection opens with the
/// remaining capacity.
/// </remarks>
internal sealed class ReceiveWindow(long bytes)
{
    /// <summary>A new connection is not opened while more than this fraction of the window is unread.</summary>
    private const double MaxUnreadFractionToConnect = 0.75;

    /// <summary>
    /// Credit is sent immediately once it reaches the window size divided by this number. Smaller amounts wait for
    /// <see cref="RequestCreditFlush"/>.
    /// </summary>
    private const int CreditThresholdDivisor = 16;

    private readonly Lock _gate = new();
    private TaskCompletionSource? _capacityAvailable;
    private int _connectionNumber;
    private long _unreadBytes;
    private long _pendingCredit;
    private bool _isFlushRequested;

    /// <summary>The bytes received but not yet read, across all connections.</summary>
    public long UnreadBytes
    {
        get
        {
            lock (_gate) return _unreadBytes;
        }
    }

    /// <summary>The sequence number of the current connection.</summary>
    public int ConnectionNumber
    {
        get
        {
            lock (_gate) return _connectionNumber;
        }
    }

    /// <summary>Starts a new connection and returns the window size in bytes that it should request.</summary>
    public uint BeginConnection()
    {
        lock (_gate)
        {
            _connectionNumber++;
            _pendingCredit = 0;
            _isFlushRequested = false;
            return (uint)(bytes - Math.Min(_unreadBytes, (long)(bytes * MaxUnreadFractionToConnect)));
        }
    }

    /// <summary>Completes when enough has been read to open a new connection.</summary>
    public Task WaitForCapacityAsync()
    {
        lock (_gate)
        {
            if (HasCapacityToConnect) return Task.CompletedTask;
            _capacityAvailable ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            return _capacityAvailable.Task;
        }
    }

    /// <summary>Records the bytes of an event that was received and is not yet read.</summary>
    public void OnReceived(long cost)
    {
        lock (_gate) _unreadBytes += cost;
        ClientTelemetry.RecordQueuedBytes(cost);
    }

    /// <summary>
    /// Records that an event from the given connection was read. Returns true if enough credit has accumulated to send it immediately.
    /// </summary>
    public bool OnRead(long cost, int connection)
    {
        ClientTelemetry.RecordQueuedBytes(-cost);
        lock (_gate)
        {
            _unreadBytes -= cost;
            if (_capacityAvailable is not null && HasCapacityToConnect)
            {
                _capacityAvailable.TrySetResult();
                _capacityAvailable = null;
            }
            if (connection != _connectionNumber) return false;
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

    private bool HasCapacityToConnect => _unreadBytes <= bytes * MaxUnreadFractionToConnect;
}

namespace Membership.Cli.Bench;

/// <summary>
/// Sends timestamped messages through one daemon and measures their delivery. Limits the number of messages that it has sent but not yet
/// read back.
/// </summary>
/// <remarks>
/// If the sender waited only for receipts, it could outrun its own reader, and the daemon would disconnect that reader as too slow. Waiting
/// for self-delivery keeps both in step.
/// </remarks>
/// <param name="options">The benchmark settings.</param>
/// <param name="statistics">Records statistics for the received messages.</param>
internal abstract class BenchClient(BenchOptions options, BenchStatistics statistics) : IAsyncDisposable
{
    private readonly byte[] _payload = new byte[options.Size];
    private readonly TaskCompletionSource _ready = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>
    /// Completes when the benchmark can start: after the first view arrives, or when the group has the requested number of members.
    /// </summary>
    public Task Ready => _ready.Task;

    /// <summary>Statistics for the messages that this client has received.</summary>
    public BenchStatistics Statistics => statistics;

    /// <summary>The number of messages sent so far.</summary>
    public uint SentCount => Window.SentCount;

    /// <summary>The number of group members after the latest membership change. Always 0 on the raw ring.</summary>
    public int MemberCount { get; protected set; }

    /// <summary>The number of regular views received after the first one.</summary>
    public int ViewChangeCount { get; protected set; }

    /// <summary>How many times the daemon disconnected this reader for being too slow. Missed messages are not measured.</summary>
    public int SlowReaderDisconnects { get; protected set; }

    /// <summary>The number of messages that the daemon reported as undeliverable.</summary>
    public long FailedMessageCount { get; private set; }

    /// <summary>The failure reason of the first undeliverable message, or null if none failed.</summary>
    public string? FirstFailureReason { get; private set; }

    /// <summary>The flow control window that decides when this client may send.</summary>
    protected SendWindow Window { get; } = new(options);

    /// <summary>Receives messages until cancelled. A failure also faults <see cref="Ready"/>.</summary>
    public async Task ReceiveMessagesAsync(CancellationToken cancellationToken)
    {
        try
        {
            await ReadAsync(cancellationToken);
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // The benchmark has finished.
        }
        catch (Exception failure)
        {
            _ready.TrySetException(failure);
            throw;
        }
    }

    /// <summary>Prepares the client for sending.</summary>
    public virtual Task OpenAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>Sends messages until <paramref name="stop"/> is cancelled.</summary>
    public async Task GenerateLoadAsync(CancellationToken stop, CancellationToken cancellationToken)
    {
        Window.StartSchedule();
        try
        {
            while (!stop.IsCancellationRequested)
            {
                for (var count = await Window.WaitForNextBatchAsync(stop); count > 0; count--)
                    await SendAsync(Window.GetSendTimestampNs(0), isAfterIdle: false, cancellationToken);
            }
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            // The measurement period has ended.
        }
    }

    /// <summary>Sends one message immediately on an idle ring and waits for its delivery.</summary>
    public async Task SendIdleRingMessageAsync(CancellationToken cancellationToken)
    {
        await Window.WaitForCapacityAsync(cancellationToken);
        await SendAsync(options.Clock.GetTimestamp(), isAfterIdle: true, cancellationToken);
        await Window.WaitUntilNoneOutstandingAsync(cancellationToken);
    }

    /// <summary>Waits until every sent message has either been delivered or failed.</summary>
    public abstract Task WaitForOutstandingMessagesAsync(CancellationToken cancellationToken);

    public virtual ValueTask DisposeAsync()
    {
        Window.Dispose();
        return ValueTask.CompletedTask;
    }

    /// <summary>Reads messages from the daemon until cancelled.</summary>
    protected abstract Task ReadAsync(CancellationToken cancellationToken);

    /// <summary>Submits one message to the daemon without waiting for its receipt.</summary>
    protected abstract ValueTask SubmitMessageAsync(ReadOnlyMemory<byte> payload, CancellationToken cancellationToken);

    /// <summary>Signals that the benchmark can start.</summary>
    protected void SignalReady() => _ready.TrySetResult();

    /// <summary>Records an undeliverable message and stops waiting for all messages numbered below <paramref name="upTo"/>.</summary>
    protected void RecordFailure(string reason, uint upTo)
    {
        FailedMessageCount++;
        FirstFailureReason ??= reason;
        Window.MarkCompletedUpTo(upTo);
    }

    private ValueTask SendAsync(long sentNs, bool isAfterIdle, CancellationToken cancellationToken)
    {
        statistics.CreateHeader(Window.SentCount, isAfterIdle, sentNs).Write(_payload);
        Window.Reserve(1);
        return SubmitMessageAsync(_payload, cancellationToken);
    }
}

using System.Globalization;
using System.Threading.Channels;
using Grpc.Core;
using Membership.Daemon.Streams;
using Membership.Daemon.Streams.FastPath;
using Membership.Grpc.Unix;
using Membership.Requests;
using Proto = Membership.V1;

namespace Membership.Daemon.Groups;

/// <summary>
/// One client's group session. Holds the state shared by the task that reads its requests and the task that writes its events.
/// </summary>
/// <remarks>
/// Every resource that a client can occupy is bounded: messages awaiting a receipt (<see cref="ReceiptWindow.Capacity"/>), unread replies
/// (<see cref="PendingNoticesMax"/>) and event bytes sent without credit (its flow-control window). Events are stored once for all sessions
/// in the <see cref="GroupEventLog"/>. A client that reads too slowly is disconnected, so it cannot exhaust the daemon's memory.
/// </remarks>
internal sealed partial class GroupSession : IStallMonitoredStream, IDisposable
{
    /// <summary>A client is disconnected if it reads nothing for this long while events are pending.</summary>
    public static readonly TimeSpan StallTimeout = TimeSpan.FromSeconds(4);

    /// <summary>
    /// The maximum number of replies and rejections queued for the client. When the queue is full, the session stops reading the client's
    /// requests.
    /// </summary>
    public const int PendingNoticesMax = 256;

    /// <summary>The default flow-control window: the event bytes that may be sent before the client must grant credit.</summary>
    public const long WindowBytesDefault = 4 * 1024 * 1024;

    private readonly Channel<Proto.GroupEvent> _notices = Channel.CreateBounded<Proto.GroupEvent>(
        new BoundedChannelOptions(PendingNoticesMax)
        {
            SingleReader = true,
            SingleWriter = true,
            FullMode = BoundedChannelFullMode.Wait,
        });

    private readonly BatchSignal _signal = new();
    private readonly SlowClientDisconnectState _disconnect;
    private readonly GroupClientDependencies _services;
    private readonly ReceiptWindow _receiptWindow;
    private readonly GroupEventLogReader _reader;
    private readonly GroupResponseEncoder _encoder;
    private readonly UnixPeer? _client;
    private FastPathOffer? _fastPathOffer;
    // Set once the client uses the fast path. All traffic then goes through it.
    private volatile FastPathConnection<GroupSessionRequest>? _fastPath;
    private volatile GroupSessionLease? _lease;
    private long _windowBytes = WindowBytesDefault;
    private long _sentBytes;
    private long _creditedBytes;
    private long _writingSince;
    private long _blockedSince;

    /// <param name="services">The dependencies that all sessions share.</param>
    /// <param name="id">The session id, which is unique within this run of the daemon.</param>
    /// <param name="client">The credentials of a local client, or null for a remote client.</param>
    public GroupSession(GroupClientDependencies services, uint id, UnixPeer? client)
    {
        (_services, Id, _client) = (services, id, client);
        ClientPid = (uint)(client?.ProcessId ?? 0);
        _disconnect = new SlowClientDisconnectState(_signal);
        _receiptWindow = new ReceiptWindow(services.Receipts, _signal);
        _reader = new GroupEventLogReader(services.Log, _signal) { OwnNodeId = services.Self.Value, OwnSessionId = id };
        _encoder = new GroupResponseEncoder(services.Log, hashesOnly: false);
    }

    /// <summary>The session id, which is unique within this run of the daemon.</summary>
    public uint Id { get; }

    /// <summary>The id of the client's process or of the process that it represents. 0 for a remote client.</summary>
    public uint ClientPid { get; private set; }

    /// <summary>The name that the client gave when it opened the session.</summary>
    public string ClientName { get; private set; } = "";

    /// <summary>Completes when the daemon disconnects the session for reading too slowly.</summary>
    public Task Disconnected => _disconnect.Task;

    /// <summary>The reason why the daemon disconnected the session, or null if it has not.</summary>
    public string? DisconnectReason => _disconnect.Reason;

    /// <summary>The log position of the last event written to the client.</summary>
    public long Position => _reader.Position;

    /// <summary>The session's cursor in the group log, used for backpressure.</summary>
    public IBackpressureReader Cursor => _reader;

    /// <inheritdoc/>
    public long UnreadBytes => _reader.UnreadBytes;

    /// <inheritdoc/>
    public void DisconnectIfStalled()
    {
        var (writing, blocked) = (Volatile.Read(ref _writingSince), Volatile.Read(ref _blockedSince));
        if (HasStalled(writing)) _disconnect.Disconnect(SlowClientLog.FormatStallReason("did not read from its stream", StallTimeout));
        else if (_lease is { } lease && lease.CheckExpired())
            _disconnect.Disconnect(
                string.Create(CultureInfo.InvariantCulture, $"the client did not renew its lease of {lease.Duration.TotalSeconds} s."));
        else if (HasStalled(blocked))
            _disconnect.Disconnect(
                SlowClientLog.FormatStallReason(
                    string.Create(
                        CultureInfo.InvariantCulture,
                        $"granted no credit for its flow-control window of {Volatile.Read(ref _windowBytes)} bytes"), StallTimeout));
    }

    /// <summary>Writes replies, receipts and events until the session ends or the client is disconnected.</summary>
    public async Task WriteAllAsync(IServerStreamWriter<EncodedResponse> stream, CancellationToken cancellationToken)
    {
        try
        {
            await WriteUntilLastAsync(stream, cancellationToken);
        }
        finally
        {
            await Task.Yield();   // The ring thread may have written the last response. Keep the caller's cleanup off that thread.
        }
    }

    private async Task WriteUntilLastAsync(IServerStreamWriter<EncodedResponse> stream, CancellationToken cancellationToken)
    {
        var response = new EncodedResponse();
        var hasWritten = false;   // Whether a response was written since the last wait.
        while (true)
        {
            var armed = _signal.WaitForNextRaise();
            var isLast = FillResponse();
            if (!_encoder.IsEmpty)
            {
                // The ring thread writes at most one response. Continue on the thread pool.
                if (hasWritten && !Thread.CurrentThread.IsThreadPoolThread) await Task.Yield();
                hasWritten = true;
                Volatile.Write(ref _sentBytes, _sentBytes + _encoder.EventBytes);
                Volatile.Write(ref _writingSince, _services.Time.GetTimestamp());
                response.Bytes = _encoder.Response;
                await (_fastPath?.WriteAsync(_encoder.LengthPrefixedResponse, cancellationToken)
                    ?? stream.WriteAsync(response, cancellationToken));
                Volatile.Write(ref _writingSince, 0);
                _encoder.Clear();
            }
            else if (!isLast)
            {
                await armed.WaitAsync(cancellationToken);
                hasWritten = false;
            }

            if (isLast) return;
        }
    }

    public void Dispose()
    {
        _fastPathOffer?.Dispose();
        _onEnded?.Invoke();
    }

    // Fills the next response. Returns true if it is the session's last response.
    private bool FillResponse()
    {
        while (!_encoder.IsFull && _notices.Reader.TryRead(out var notice)) _encoder.Add(notice);
        if (!_encoder.IsFull) _encoder.AddReceipts(_receiptWindow);
        if (DisconnectReason is null && !_encoder.IsFull) AddEvents();
        if (DisconnectReason is { } reason)
        {
            var (resume, missed) = GroupResumeMessages.GetResumePoint(_services.Log, _reader);
            var message = string.Create(
                CultureInfo.InvariantCulture,
                $"{reason} The session was removed from all its groups. {missed} {GroupResumeMessages.SessionRecoveryText}");
            _encoder.Add(
                new Proto.GroupEvent { TNs = _services.MonotonicNowNs, Cut = new Proto.Cut { Resume = (ulong)resume, Reason = message } });
            return true;
        }
        return _encoder.IsEmpty && _receiptWindow.HasEnded;
    }

    private void AddEvents()
    {
        var isBlocked = false;
        _reader.Refresh();
        while (!_encoder.IsFull && !isBlocked)
        {
            var found = _reader.ReadNext(out var record, out var offset, out var subscription);
            if (found == LogReadResult.NoData) break;
            isBlocked = found == LogReadResult.Event && IsFlowControlWindowFull;
            if (isBlocked) _reader.Rewind(offset);
            else if (found == LogReadResult.Overwritten || !_encoder.TryAdd(_reader, record, offset, subscription))
                _disconnect.Disconnect(SlowClientLog.OverrunReason);
            else if (record.Prefix.Position == subscription.LastPosition) _reader.RemoveSubscription(subscription);
            if (DisconnectReason is not null) break;
        }
        if (!isBlocked) Volatile.Write(ref _blockedSince, 0);
        else if (_blockedSince == 0) Volatile.Write(ref _blockedSince, _services.Time.GetTimestamp());
    }

    private bool IsFlowControlWindowFull =>
        _sentBytes + _encoder.EventBytes - Volatile.Read(ref _creditedBytes) >= Volatile.Read(ref _windowBytes);

    private bool HasStalled(long since) => since != 0 && _services.Time.GetElapsedTime(since) >= StallTimeout;
}

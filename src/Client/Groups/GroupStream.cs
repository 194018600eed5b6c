using Grpc.Core;
using Membership.V1;

namespace Membership.Client;

/// <summary>The single stream that carries all of a client's groups. After a lost connection it reconnects and rejoins them.</summary>
/// <remarks>
/// The stream opens with the first join. <see cref="GroupConnection"/> dispatches responses, and this class reports connection losses.
/// </remarks>
internal sealed class GroupStream(CallInvoker calls, FastPathAddress? fastPath, MembershipClientOptions options, Func<Random> random)
    : IAsyncDisposable
{
    /// <summary>
    /// The delay before a small amount of credit is returned. Such credit only shows that the client is reading, and each one wakes four
    /// threads that compete with a single message.
    /// </summary>
    private static readonly TimeSpan CreditFlushDelay = TimeSpan.FromMilliseconds(200);

    private readonly Lock _gate = new();
    private readonly SortedDictionary<uint, ProcessGroup> _groups = [];
    private readonly Outbox _outbox = new(options);
    private readonly ReceiveWindow _receiveWindow = new(options.GroupWindowBytes);
    private readonly CancellationTokenSource _closing = new(Timeout.InfiniteTimeSpan, options.TimeProvider);
    private Task _connectionLoop = Task.CompletedTask;
    private volatile GroupConnection? _connection;   // Written under the lock.
    private uint _lastHandle;
    private long _messageBytesMax = long.MaxValue;
    private bool _isClosed;
    private ITimer? _creditFlushTimer;
    private int _isCreditFlushScheduled;
    private bool _wasOpen;   // This field and those below are used only by the connection loop.
    private string _incarnationId = "";
    private ulong _position;
    private bool _callbackThrew;

    public int OutstandingMessageCount => _outbox.AcceptedCount;

    public long BytesUnread => _receiveWindow.UnreadBytes;

    public long MessageBytesMax => Volatile.Read(ref _messageBytesMax);

    public async Task<ProcessGroup> JoinAsync(string name, GroupOptions group, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var joining = Register(name, group);
        var timeout = Delays.AddTimeouts(options.ConnectFor, options.CallTimeout);
        try
        {
            await joining.JoinCompleted.WaitAsync(timeout, options.TimeProvider, cancellationToken).ConfigureAwait(false);
            return joining;
        }
        catch (TimeoutException slow)
        {
            await joining.DisposeAsync().ConfigureAwait(false);
            throw new MembershipException(
                MembershipReason.TimedOut, $"Joining {name}: no response within {timeout.TotalMilliseconds} ms.", slow);
        }
        catch
        {
            await joining.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>
    /// Copies a payload for sending. Uses a pooled buffer only if the fast path is available, because only the fast path returns buffers.
    /// </summary>
    public ReadOnlyMemory<byte> CopyPayload(ReadOnlySpan<byte> payload) =>
        fastPath is null ? PayloadBuffers.Copy(payload) : PayloadBuffers.CopyToPooledBuffer(payload);

    /// <summary>
    /// Queues a group message. Throws a definite (not indeterminate) <see cref="GroupSendException"/> if it cannot be sent.
    /// </summary>
    /// <remarks>Does not take the session's lock, which the dispatcher holds for a whole batch of messages.</remarks>
    public void Send(ProcessGroup group, PendingSend send)
    {
        ThrowIfEnded(group);
        long max = MessageBytesMax;
        if (send.PayloadBytes > max)
        {
            throw new GroupSendException(
                MembershipReason.LimitReached, false,
                $"Sending to {group.Name}: the message has {send.PayloadBytes} bytes, but the daemon accepts at most {max}. "
                + $"It was not sent.");
        }
        _outbox.Add(send);
        // If the group ended concurrently, it may have failed its pending messages before this one was added.
        if (group.Stage is GroupStage.Ended && _outbox.TryWithdraw(send)) ThrowIfEnded(group);
        _connection?.SignalWriter();
    }

    /// <summary>Abandons a pending send. Returns true if the message was not sent and never will be.</summary>
    public bool TryWithdrawSend(PendingSend send)
    {
        bool unsent = _outbox.TryWithdraw(send);
        send.Fail(new GroupSendException(MembershipReason.TimedOut, !unsent, "Sending: the caller stopped waiting for the message."));
        return unsent;
    }

    public void OnBytesRead(long cost, int connection)
    {
        if (cost == 0) return;
        if (_receiveWindow.OnRead(cost, connection)) _connection?.SignalWriter();
        else if (Volatile.Read(ref _isCreditFlushScheduled) == 0 && Interlocked.Exchange(ref _isCreditFlushScheduled, 1) == 0)
            ScheduleCreditFlush();
    }

    /// <summary>
    /// Requests leaving a group. Returns true if the request was queued, in which case <see cref="ProcessGroup.LeaveCompleted"/> will
    /// complete.
    /// </summary>
    public bool BeginLeave(ProcessGroup group)
    {
        lock (_gate)
        {
            // An open connection has sent a join for every group in these stages.
            bool isMember = group.Stage is GroupStage.Joined or GroupStage.Joining or GroupStage.Interrupted
                && _connection is { IsOpen: true };
            if (!isMember) return false;
            group.Stage = GroupStage.Leaving;
            _connection!.SendControlRequest(new GroupRequest { Leave = new LeaveGroup { Handle = group.Handle } });
            return true;
        }
    }

    /// <summary>
    /// Dispatches updates to their groups in stream order, and adds the groups whose readers must be woken to <paramref name="woken"/>.
    /// </summary>
    public void DispatchUpdates(List<(uint Handle, QueuedUpdate Arrival)> arrivals, HashSet<ProcessGroup> woken)
    {
        lock (_gate)
        {
            ProcessGroup? group = null;   // Cached, because consecutive updates usually belong to the same group.
            foreach (var (handle, arrival) in arrivals)
            {
                if (group?.Handle != handle && _groups.TryGetValue(handle, out group)) woken.Add(group);
                if (group is null) OnBytesRead(arrival.Cost, arrival.Connection);   // The client has already left the group.
                else group.OnUpdate(arrival);
            }
        }
    }

    /// <summary>Ends a group because the daemon rejected this client's join.</summary>
    public void OnJoinRejected(uint handle, MembershipReason reason, GroupRefused refused)
    {
        lock (_gate)
        {
            if (_groups.TryGetValue(handle, out var group))
                group.EndMembership(new MembershipException(reason, $"Group {group.Name}: {refused.Message}")
                {
                    ErrorCode = refused.Reason,
                    Detail = refused.Message,
                });
        }
    }

    /// <summary>Returns the group with the given handle, or null if the client has left it.</summary>
    public ProcessGroup? FindGroup(uint handle)
    {
        lock (_gate) return _groups.GetValueOrDefault(handle);
    }

    public void Unregister(ProcessGroup group)
    {
        lock (_gate) _groups.Remove(group.Handle);
    }

    /// <summary>Leaves all groups and closes the stream, within about twice <see cref="MembershipClientOptions.CallTimeout"/>.</summary>
    public async ValueTask DisposeAsync()
    {
        ProcessGroup[] groups;
        lock (_gate)
        {
            if (_isClosed) return;
            _isClosed = true;
            _creditFlushTimer?.Dispose();
            groups = [.. _groups.Values];
        }
        await Task.WhenAll(groups.Select(group => group.DisposeAsync().AsTask())).ConfigureAwait(false);
        bool isOpen;
        lock (_gate)
        {
            isOpen = _connection is { IsOpen: true };
            _connection?.CompleteRequestStream();
        }
        if (isOpen) _closing.CancelAfter(options.CallTimeout);
        else await _closing.CancelAsync().ConfigureAwait(false);
        await _connectionLoop.ConfigureAwait(false);
        _closing.Dispose();
    }

    private void ScheduleCreditFlush()
    {
        lock (_gate)
        {
            if (_isClosed) return;
            _creditFlushTimer ??= options.TimeProvider.CreateTimer(
                static session => ((GroupStream)session!).FlushCredit(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
            _creditFlushTimer.Change(CreditFlushDelay, Timeout.InfiniteTimeSpan);
        }
    }

    private void FlushCredit()
    {
        Volatile.Write(ref _isCreditFlushScheduled, 0);
        _receiveWindow.RequestCreditFlush();
        _connection?.SignalWriter();
    }

    private static void ThrowIfEnded(ProcessGroup group)
    {
        if (group.Failure is { } ended)
            throw new GroupSendException(ended.Reason, false, $"{ended.Message} The message was not sent.", ended);
        ObjectDisposedException.ThrowIf(group.Stage is GroupStage.Leaving or GroupStage.Ended, group);
    }

    private ProcessGroup Register(string name, GroupOptions group)
    {
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_isClosed, typeof(MembershipClient));
            if (_groups.Values.Any(other => other.Name == name && other.Stage is not GroupStage.Ended))
                throw new MembershipException(
                    MembershipReason.NotPossibleNow,
                    $"Joining {name}: this client is already a member of the group, or is still leaving it.");
            do _lastHandle++;
            while (_lastHandle == 0 || _groups.ContainsKey(_lastHandle));   // Handles wrap around after 2^32 joins.
            var joining = new ProcessGroup(this, _lastHandle, name, group, options);
            _groups.Add(joining.Handle, joining);
            if (_connectionLoop.IsCompleted) _connectionLoop = ClientTelemetry.StartOutsideTrace(RunAsync);
            else if (_connection is { IsOpen: true } open) open.SendControlRequest(new GroupRequest { Join = joining.CreateJoinRequest() });
            return joining;
        }
    }

    /// <summary>Connects and reconnects until no group needs a connection or a failure is final.</summary>
    private async Task RunAsync()
    {
        await Task.Yield();   // The caller holds the lock, so continue asynchronously.
        _callbackThrew = false;
        var reconnect = new ReconnectPolicy(options, random());
        long started = options.TimeProvider.GetTimestamp();
        while (true)
        {
            var failure = await ServeConnectionAsync(reconnect).ConfigureAwait(false);
            if (_wasOpen) ClientTelemetry.RecordSessionLost(failure.Reason);
            var retry = failure.Reason is MembershipReason.CutOff ? MembershipReason.Unavailable : failure.Reason;
            var pause = _closing.IsCancellationRequested || _callbackThrew
                ? null
                : reconnect.OnFailed(options.TimeProvider.GetElapsedTime(started), retry);
            if (!InterruptGroups(failure, isFinal: pause is null) || pause is not { } wait) return;
            if (NotifyConnectionChanged(new ConnectionState(false, failure, wait)) is { } callbackFailure)
            {
                InterruptGroups(callbackFailure, isFinal: true);
                return;
            }
            try
            {
                await Task.Delay(wait, options.TimeProvider, _closing.Token).ConfigureAwait(false);
                await _receiveWindow.WaitForCapacityAsync().WaitAsync(_closing.Token).ConfigureAwait(false);
            }
            catch (OperationCanceledException)
            {
                InterruptGroups(failure, isFinal: true);
                return;
            }
        }
    }

    /// <summary>Runs one connection and returns the reason why it ended.</summary>
    private async Task<MembershipException> ServeConnectionAsync(ReconnectPolicy reconnect)
    {
        _wasOpen = false;
        var reader = new GroupResponseDispatcher(this, _outbox, _receiveWindow);
        var connection = new GroupConnection(calls, fastPath, options, _outbox, _receiveWindow, reader);
        try
        {
            lock (_gate) _connection = connection;
            var opened = await connection.OpenAsync(_closing.Token).ConfigureAwait(false);
            _incarnationId = opened.Boot;
            reconnect.OnConnected();
            if (NotifyConnectionChanged(new ConnectionState(true, null, TimeSpan.Zero)) is { } callbackFailure) return callbackFailure;
            lock (_gate)
            {
                Volatile.Write(
                    ref _messageBytesMax,
                    opened.MessageBytesMax == 0 ? long.MaxValue : (long)Math.Min(opened.MessageBytesMax, long.MaxValue));
                _outbox.OnOpened(opened.SendWindow);
                foreach (var group in _groups.Values.Where(group => group.Stage is GroupStage.Joining or GroupStage.Interrupted))
                    connection.SendControlRequest(new GroupRequest { Join = group.CreateJoinRequest() });
                connection.StartWriter();
            }
            _wasOpen = true;
            ClientTelemetry.RecordSessionOpened();
            return await connection.ReadAsync(_closing.Token).ConfigureAwait(false);
        }
        catch (RpcException broken)
        {
            return connection.WriteFailure ?? MembershipException.From(broken, "Groups");
        }
        catch (MembershipException failure)
        {
            return failure;
        }
        catch (Exception broken)
        {
            // Report any exception as a failure, so that groups without a connection do not appear to be alive.
            return new MembershipException(MembershipReason.Internal, $"Groups: {broken.Message}", broken);
        }
        finally
        {
            lock (_gate) _connection = null;
            _position = reader.Position;
            await connection.DisposeAsync().ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Invokes the ConnectionChanged callback. Returns an error if it threw; the caller then ends all groups, because the application can
    /// no longer be notified of their state.
    /// </summary>
    private MembershipException? NotifyConnectionChanged(ConnectionState state)
    {
        try
        {
            options.ConnectionChanged?.Invoke(state);
            return null;
        }
        catch (Exception thrown)
        {
            _callbackThrew = true;
            return new MembershipException(
                MembershipReason.Internal, $"Groups: {nameof(MembershipClientOptions.ConnectionChanged)} threw: {thrown.Message}", thrown);
        }
    }

    /// <summary>Notifies all groups of a lost connection. Returns false if no new connection is needed.</summary>
    private bool InterruptGroups(MembershipException cause, bool isFinal)
    {
        lock (_gate)
        {
            foreach (var group in _groups.Values)
            {
                if (isFinal) group.EndMembership(cause);
                else group.OnInterrupted(new GroupUpdate.Interrupted(cause) { StreamPosition = _position, Boot = _incarnationId });
            }
            if (isFinal || _wasOpen) _outbox.FailAll(cause);   // Messages queued while disconnected stay queued until the daemon is back.
            bool isNeeded = !isFinal && !_isClosed && _groups.Values.Any(static group => group.Stage is not GroupStage.Ended);
            if (!isNeeded) _connectionLoop = Task.CompletedTask;   // The next join starts a new connection loop.
            return isNeeded;
        }
    }
}

using Grpc.Core;
using Membership.V1;

namespace Membership.Client;

/// <summary>The one stream of a client that carries all its groups: comes back after a loss and joins them again.</summary>
/// <remarks>The stream is opened with the first group. What it says is handed out by <see cref="GroupConnection"/>; what is lost with it is told here.</remarks>
internal sealed class GroupStream(CallInvoker calls, LaneAddress? lanes, MembershipClientOptions options, Func<Random> random) : IAsyncDisposable
{
    /// <summary>Credit for a little that was read waits so long: it only shows that the program reads, and each one wakes four threads beside a lone message.</summary>
    private static readonly TimeSpan SettleAfter = TimeSpan.FromMilliseconds(200);

    private readonly Lock _gate = new();
    private readonly SortedDictionary<uint, ProcessGroup> _groups = [];
    private readonly Outbox _outbox = new(options);
    private readonly ReadWindow _window = new(options.GroupWindowBytes);
    private readonly CancellationTokenSource _closing = new(Timeout.InfiniteTimeSpan, options.TimeProvider);
    private Task _running = Task.CompletedTask;
    private volatile GroupConnection? _connection;   // changed under the lock
    private uint _lastHandle;
    private long _messageBytesMax = long.MaxValue;
    private bool _isClosed;
    private ITimer? _settling;
    private int _isSettlingDue;
    private bool _wasOpen;   // this and the next ones: of the running loop alone
    private string _boot = "";
    private ulong _position;
    private bool _callbackThrew;

    public int OnTheirWay => _outbox.AcceptedCount;

    public long BytesUnread => _window.Unread;

    public async Task<ProcessGroup> JoinAsync(string name, GroupOptions group, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var joining = Register(name, group);
        var patience = Delays.Sum(options.ConnectFor, options.CallTimeout);
        try
        {
            await joining.Joined.WaitAsync(patience, options.TimeProvider, cancellationToken).ConfigureAwait(false);
            return joining;
        }
        catch (TimeoutException slow)
        {
            await joining.DisposeAsync().ConfigureAwait(false);
            throw new MembershipException(MembershipReason.TimedOut, $"Joining {name}: no answer within {patience.TotalMilliseconds} ms.", slow);
        }
        catch
        {
            await joining.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>A copy of what is to be sent. Only a lane gives rented memory back, so a client that cannot have one rents none.</summary>
    public ReadOnlyMemory<byte> Copy(ReadOnlySpan<byte> payload) => lanes is null ? Payloads.Copy(payload) : Payloads.Rent(payload);

    /// <summary>Takes a message of a group. Throws a definite <see cref="GroupSendException"/> when it cannot be sent.</summary>
    /// <remarks>Without the session's lock, which whoever hands out what came holds for as many messages at a time.</remarks>
    public void Send(ProcessGroup group, PendingSend send)
    {
        ThrowIfEnded(group);
        long max = Volatile.Read(ref _messageBytesMax);
        if (send.Bytes > max)
        {
            throw new GroupSendException(
                MembershipReason.LimitReached, false, $"Sending to {group.Name}: the message has {send.Bytes} bytes, the daemon takes {max}. It was not sent.");
        }
        _outbox.Add(send);
        // A group that ended meanwhile may have done so before the message was there to fail with it.
        if (group.Stage is GroupStage.Ended && _outbox.TryWithdraw(send)) ThrowIfEnded(group);
        _connection?.Wake();
    }

    /// <summary>True: the message was not sent and will not be.</summary>
    public bool Withdraw(PendingSend send)
    {
        bool unsent = _outbox.TryWithdraw(send);
        send.Fail(new GroupSendException(MembershipReason.TimedOut, !unsent, "Sending: nobody waits for the message any more."));
        return unsent;
    }

    public void OnRead(long cost, int connection)
    {
        if (cost == 0) return;
        if (_window.OnRead(cost, connection)) _connection?.Wake();
        else if (Volatile.Read(ref _isSettlingDue) == 0 && Interlocked.Exchange(ref _isSettlingDue, 1) == 0) SettleLater();
    }

    /// <summary>True: the daemon was asked to, and <see cref="ProcessGroup.Left"/> will complete.</summary>
    public bool BeginLeave(ProcessGroup group)
    {
        lock (_gate)
        {
            bool isIn = group.Stage is GroupStage.Joined or GroupStage.Joining or GroupStage.Interrupted && _connection is { IsOpen: true };   // an open one has asked for each of them
            if (!isIn) return false;
            group.Stage = GroupStage.Leaving;
            _connection!.Control(new GroupRequest { Leave = new LeaveGroup { Handle = group.Handle } });
            return true;
        }
    }

    /// <summary>Updates of groups, in the order of the stream; the readers of those in <paramref name="woken"/> are to be woken.</summary>
    public void Give(List<(uint Handle, Arrival Arrival)> arrivals, HashSet<ProcessGroup> woken)
    {
        lock (_gate)
        {
            ProcessGroup? group = null;   // mostly that of the update before
            foreach (var (handle, arrival) in arrivals)
            {
                if (group?.Handle != handle && _groups.TryGetValue(handle, out group)) woken.Add(group);
                if (group is null) OnRead(arrival.Cost, arrival.Connection);   // left meanwhile
                else group.OnUpdate(arrival);
            }
        }
    }

    /// <summary>The daemon does not let this client into the group.</summary>
    public void Refuse(uint handle, MembershipReason reason, GroupRefused refused)
    {
        lock (_gate)
        {
            if (_groups.TryGetValue(handle, out var group)) group.End(new MembershipException(reason, $"Group {group.Name}: {refused.Message}") { Word = refused.Reason, Detail = refused.Message });
        }
    }

    /// <summary>Null: the group was left.</summary>
    public ProcessGroup? Find(uint handle)
    {
        lock (_gate) return _groups.GetValueOrDefault(handle);
    }

    public void Forget(ProcessGroup group)
    {
        lock (_gate) _groups.Remove(group.Handle);
    }

    /// <summary>Leaves all groups and ends the stream, within twice <see cref="MembershipClientOptions.CallTimeout"/> or so.</summary>
    public async ValueTask DisposeAsync()
    {
        ProcessGroup[] groups;
        lock (_gate)
        {
            if (_isClosed) return;
            _isClosed = true;
            _settling?.Dispose();
            groups = [.. _groups.Values];
        }
        await Task.WhenAll(groups.Select(group => group.DisposeAsync().AsTask())).ConfigureAwait(false);
        bool isOpen;
        lock (_gate)
        {
            isOpen = _connection is { IsOpen: true };
            _connection?.Complete();
        }
        if (isOpen) _closing.CancelAfter(options.CallTimeout);
        else await _closing.CancelAsync().ConfigureAwait(false);
        await _running.ConfigureAwait(false);
        _closing.Dispose();
    }

    private void SettleLater()
    {
        lock (_gate)
        {
            if (_isClosed) return;
            _settling ??= options.TimeProvider.CreateTimer(static session => ((GroupStream)session!).Settle(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
            _settling.Change(SettleAfter, Timeout.InfiniteTimeSpan);
        }
    }

    private void Settle()
    {
        Volatile.Write(ref _isSettlingDue, 0);
        _window.Settle();
        _connection?.Wake();
    }

    private static void ThrowIfEnded(ProcessGroup group)
    {
        if (group.Failure is { } ended) throw new GroupSendException(ended.Reason, false, $"{ended.Message} The message was not sent.", ended);
        ObjectDisposedException.ThrowIf(group.Stage is GroupStage.Leaving or GroupStage.Ended, group);
    }

    private ProcessGroup Register(string name, GroupOptions group)
    {
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_isClosed, typeof(MembershipClient));
            if (_groups.Values.Any(other => other.Name == name && other.Stage is not GroupStage.Ended))
                throw new MembershipException(MembershipReason.NotPossibleNow, $"Joining {name}: this client is in that group already, or its leaving is not complete.");
            do _lastHandle++;
            while (_lastHandle == 0 || _groups.ContainsKey(_lastHandle));   // handles wrap around after 2^32 joins
            var joining = new ProcessGroup(this, _lastHandle, name, group, options);
            _groups.Add(joining.Handle, joining);
            if (_running.IsCompleted) _running = RunAsync();
            else if (_connection is { IsOpen: true } open) open.Control(new GroupRequest { Join = joining.JoinRequest() });
            return joining;
        }
    }

    /// <summary>One connection after the other, until no group needs one or it is of no use.</summary>
    private async Task RunAsync()
    {
        await Task.Yield();   // the caller holds the lock
        _callbackThrew = false;
        var reconnect = new Reconnect(options, random());
        long started = options.TimeProvider.GetTimestamp();
        while (true)
        {
            var failure = await ServeConnectionAsync(reconnect).ConfigureAwait(false);
            if (_wasOpen) ClientTelemetry.Lost(failure.Reason);
            var retry = failure.Reason is MembershipReason.CutOff ? MembershipReason.Unavailable : failure.Reason;
            var pause = _closing.IsCancellationRequested || _callbackThrew ? null : reconnect.OnFailed(options.TimeProvider.GetElapsedTime(started), retry);
            if (!Interrupt(failure, isFinal: pause is null) || pause is not { } wait) return;
            if (Tell(new ConnectionState(false, failure, wait)) is { } untold)
            {
                Interrupt(untold, isFinal: true);
                return;
            }
            try
            {
                await Task.Delay(wait, options.TimeProvider, _closing.Token).ConfigureAwait(false);
                await _window.WaitForRoomAsync().WaitAsync(_closing.Token).ConfigureAwait(false);
            }
            catch (OperationCanceledException)
            {
                Interrupt(failure, isFinal: true);
                return;
            }
        }
    }

    /// <summary>Returns why the connection ended.</summary>
    private async Task<MembershipException> ServeConnectionAsync(Reconnect reconnect)
    {
        _wasOpen = false;
        var reader = new SessionReader(this, _outbox, _window);
        var connection = new GroupConnection(calls, lanes, options, _outbox, _window, reader);
        try
        {
            lock (_gate) _connection = connection;
            var opened = await connection.OpenAsync(_closing.Token).ConfigureAwait(false);
            _boot = opened.Boot;
            reconnect.OnConnected();
            if (Tell(new ConnectionState(true, null, TimeSpan.Zero)) is { } untold) return untold;
            lock (_gate)
            {
                Volatile.Write(ref _messageBytesMax, opened.MessageBytesMax == 0 ? long.MaxValue : (long)Math.Min(opened.MessageBytesMax, long.MaxValue));
                _outbox.OnOpened(opened.SendWindow);
                foreach (var group in _groups.Values.Where(group => group.Stage is GroupStage.Joining or GroupStage.Interrupted))
                    connection.Control(new GroupRequest { Join = group.JoinRequest() });
                connection.Start();
            }
            _wasOpen = true;
            ClientTelemetry.Opened();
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
            // Whatever it was, groups that nobody serves must not look alive.
            return new MembershipException(MembershipReason.Internal, $"Groups: {broken.Message}", broken);
        }
        finally
        {
            lock (_gate) _connection = null;
            _position = reader.Position;
            await connection.DisposeAsync().ConfigureAwait(false);
        }
    }

    /// <summary>Tells the program. Not null: its callback threw; a program that cannot be told must not believe in its groups, so this loop ends them.</summary>
    private MembershipException? Tell(ConnectionState state)
    {
        try
        {
            options.ConnectionChanged?.Invoke(state);
            return null;
        }
        catch (Exception thrown)
        {
            _callbackThrew = true;
            return new MembershipException(MembershipReason.Internal, $"Groups: {nameof(MembershipClientOptions.ConnectionChanged)} threw: {thrown.Message}", thrown);
        }
    }

    /// <summary>Tells everybody that the connection is lost. False: nobody needs another one.</summary>
    private bool Interrupt(MembershipException cause, bool isFinal)
    {
        lock (_gate)
        {
            foreach (var group in _groups.Values)
            {
                if (isFinal) group.End(cause);
                else group.OnInterrupted(new GroupUpdate.Interrupted(cause) { StreamPosition = _position, Boot = _boot });
            }
            if (isFinal || _wasOpen) _outbox.FailAll(cause);   // what was sent while the daemon is away waits for its return
            bool isNeeded = !isFinal && !_isClosed && _groups.Values.Any(static group => group.Stage is not GroupStage.Ended);
            if (!isNeeded) _running = Task.CompletedTask;   // the next group begins anew
            return isNeeded;
        }
    }
}

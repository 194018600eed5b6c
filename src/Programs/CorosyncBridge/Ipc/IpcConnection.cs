using Grpc.Core;
using Membership.Corosync.Hosting;
using Membership.Linux;

namespace Membership.Corosync.Ipc;

/// <summary>Implements one service for one connection. Disposed when the connection has closed.</summary>
internal interface IIpcHandler : IDisposable
{
    /// <exception cref="InvalidDataException">The request is malformed. The client is then disconnected.</exception>
    void Handle(IpcReader request);
}

/// <summary>A connection of one of corosync's client libraries. Output to a closed connection is discarded.</summary>
internal sealed class IpcConnection : IDisposable
{
    private const int TimedOut = 110;

    /// <summary>libqb does not report free space in a client's buffer, so a backlog is retried, with a delay up to this one.</summary>
    private const int RetryDelayMaxMs = 50;

    /// <summary>A client that gets this many events in one iteration of the event loop is given an <see cref="EventRing"/>.</summary>
    private const int BurstEvents = 32;

    private readonly nint _handle;
    private readonly int _socket;
    private readonly string _service;
    private readonly EventLoop _loop;
    private readonly int _eventBytesMax;
    private int _retryDelayMs = 1;
    private int _eventsSinceFlush;
    private bool _mayOpenRing;
    private EventRing? _ring;

    public IpcConnection(nint handle, int socket, string service, (uint User, uint Group) owner, EventLoop loop)
    {
        (_handle, _socket, _service, UserId, _loop) = (handle, socket, service, owner.User, loop);
        (_eventBytesMax, _mayOpenRing) = (Libqb.GetBufferSize(handle), owner is (0, 0));
        ClientName = DescribeClient(handle);
        Backlog = new EventBacklog(TrySendEvent);
    }

    /// <summary>The client's program name and process id, for messages.</summary>
    public string ClientName { get; }

    public uint UserId { get; }

    public EventBacklog Backlog { get; }

    public bool IsClosed { get; private set; }

    public bool WantsToWrite => _ring is { WantsToWrite: true };

    public static string DescribeClient(nint handle)
    {
        var pid = Libqb.GetClientPid(handle);
        var program = Path.GetFileName(FileCalls.ReadLink($"/proc/{pid}/exe")) ?? "process";
        return $"{string.Concat(program.Where(static letter => !char.IsControl(letter)))} (pid {pid})";
    }

    public void Respond(int id, CsError error = CsError.Ok) => Respond(new IpcMessage(id, error));

    public void Respond(IpcMessage response)
    {
        var bytes = response.Finish();
        if (!IsClosed) _ring?.Announce();   // A response must not overtake an event.
        if (!IsClosed && Libqb.SendResponse(_handle, bytes, bytes.Length) is < 0 and var error)
            Disconnect($"a response could not be sent: {Libc.Describe((int)-error)}");
    }

    /// <summary>Responds when a call to the daemon has completed. A failed call is logged, because clients only get a code.</summary>
    public void RespondLater(int id, Task<IpcMessage> response) => _loop.Supervise(RespondAsync(id, response));

    public void SendEvent(IpcMessage message)
    {
        if (!IsClosed && !Backlog.TryAdd(message.Finish())) Disconnect($"it has {EventBacklog.BytesMax >> 20} MiB of unread events");
    }

    public void FlushEvents()
    {
        if (IsClosed) return;
        if (Backlog.WaitsForClient) _retryDelayMs = Backlog.Flush() ? 1 : Math.Min(_retryDelayMs + 1, RetryDelayMaxMs);
        if (Backlog.WaitsForClient) _loop.WakeWithin(_retryDelayMs);
        _ring?.Announce();
        _eventsSinceFlush = 0;
    }

    /// <summary>Logs the cause and closes the connection. The client's calls then fail with CS_ERR_LIBRARY.</summary>
    public void Disconnect(string cause)
    {
        if (!IsClosed) BridgeLog.Write($"disconnected {ClientName} from {_service}: {cause}");
        Close();
    }

    /// <summary>Marks the connection as closed. The server releases it later, because libqb may be using it right now.</summary>
    public void Close()
    {
        IsClosed = true;
        _loop.WakeWithin(0);
    }

    public void Dispose()
    {
        Close();
        _ring?.Dispose();
        (_ring, _mayOpenRing) = (null, false);
    }

    private async Task RespondAsync(int id, Task<IpcMessage> response)
    {
        try
        {
            Respond(await response);
        }
        catch (RpcException failure)
        {
            BridgeLog.Write($"a {_service} request of {ClientName} failed: {failure.Status.Detail}");
            Respond(id, failure.StatusCode switch
            {
                StatusCode.InvalidArgument or StatusCode.FailedPrecondition => CsError.InvalidParam,
                StatusCode.NotFound => CsError.NameNotFound,
                StatusCode.ResourceExhausted => CsError.NoResources,
                StatusCode.DeadlineExceeded => CsError.Timeout,
                _ => CsError.Library,
            });
        }
    }

    private bool TrySendEvent(ReadOnlySpan<byte> message)
    {
        if (_mayOpenRing && ++_eventsSinceFlush > BurstEvents)
            (_ring, _mayOpenRing) = (EventRing.TryOpen(_handle, _socket, _service), false);
        var result = _ring is not null && message.Length <= _eventBytesMax
            ? _ring.Write(message)
            : Libqb.SendEvent(_handle, message, message.Length);
        if (result == -Libc.Emsgsize) Disconnect($"an event of {message.Length} bytes exceeds its buffer");
        else if (result is < 0 and not (-Libc.Eagain or -TimedOut)) Close();   // The client has exited.
        return result >= 0;
    }
}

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
internal sealed class IpcConnection
{
    private const int TimedOut = 110;

    /// <summary>libqb does not report free space in a client's buffer, so a backlog is retried, with a delay up to this one.</summary>
    private const int RetryDelayMaxMs = 50;

    private readonly nint _handle;
    private readonly string _service;
    private readonly EventLoop _loop;
    private int _retryDelayMs = 1;

    public IpcConnection(nint handle, string service, uint userId, EventLoop loop)
    {
        (_handle, _service, UserId, _loop) = (handle, service, userId, loop);
        ClientName = DescribeClient(handle);
        Backlog = new EventBacklog(TrySendEvent);
    }

    /// <summary>The client's program name and process id, for messages.</summary>
    public string ClientName { get; }

    public uint UserId { get; }

    public EventBacklog Backlog { get; }

    public bool IsClosed { get; private set; }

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
        if (IsClosed || !Backlog.WaitsForClient) return;
        _retryDelayMs = Backlog.Flush() ? 1 : Math.Min(_retryDelayMs + 1, RetryDelayMaxMs);
        if (Backlog.WaitsForClient) _loop.WakeWithin(_retryDelayMs);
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
        var result = Libqb.SendEvent(_handle, message, message.Length);
        if (result == -Libc.Emsgsize) Disconnect($"an event of {message.Length} bytes exceeds its buffer");
        else if (result is < 0 and not (-Libc.Eagain or -TimedOut)) Close();   // The client has exited.
        return result >= 0;
    }
}

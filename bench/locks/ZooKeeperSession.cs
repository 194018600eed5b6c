using System.Net;
using System.Net.Sockets;

namespace Membership.Bench.Locks;

/// <summary>A minimal ZooKeeper client that implements only what the lock recipe needs, with one request in flight at a time.</summary>
internal sealed class ZooKeeperSession : IAsyncDisposable
{
    /// <summary>The create mode for a znode that exists until it is deleted.</summary>
    public const int Persistent = 0;

    /// <summary>
    /// The create mode for a znode that is deleted when its session ends, and whose name gets a sequence number as its suffix.
    /// </summary>
    public const int EphemeralSequential = 3;

    private const int TimeoutMs = 30_000;
    private const int PasswordBytes = 16;
    private const int AllPermissions = 31;
    private const int AnyVersion = -1;

    private const int WatchEventXid = -1;
    private const int PingXid = -2;

    private const int NoNodeError = -101;
    private const int NodeExistsError = -110;

    private static readonly TimeSpan PingInterval = TimeSpan.FromMilliseconds(TimeoutMs / 3);

    private readonly Socket _socket = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
    private readonly HashSet<string> _firedWatches = [];
    private Stream? _stream;
    private int _lastXid;

    /// <summary>ZooKeeper's request types.</summary>
    private enum OpCode
    {
        Create = 1,
        Delete = 2,
        Exists = 3,
        Children = 8,
        Ping = 11,
        Close = -11,
    }

    public async Task OpenAsync(int port, CancellationToken cancellationToken)
    {
        await _socket.ConnectAsync(IPAddress.Loopback, port, cancellationToken);
        _stream = new BufferedStream(new NetworkStream(_socket));
        var hello = new JuteWriter();
        hello.WriteInt32(0);    // Protocol version.
        hello.WriteInt64(0);   // Last zxid seen: none.
        hello.WriteInt32(TimeoutMs);
        hello.WriteInt64(0);   // Session id: 0 requests a new session.
        hello.WriteBytes(new byte[PasswordBytes]);
        hello.WriteBoolean(false);
        await _socket.SendAsync(hello.ToFrame(), cancellationToken);
        await ReadAsync(cancellationToken);
    }

    /// <summary>
    /// Creates a znode and returns its path, including the sequence number if it has one. An existing znode is left unchanged.
    /// </summary>
    public async Task<string> CreateAsync(string path, int kind, CancellationToken cancellationToken)
    {
        var (error, response) = await SendRequestAsync(
            OpCode.Create,
            request =>
            {
                request.WriteString(path);
                request.WriteBytes([]);
                request.WriteInt32(1);   // One ACL entry, which grants all permissions to everyone.
                request.WriteInt32(AllPermissions);
                request.WriteString("world");
                request.WriteString("anyone");
                request.WriteInt32(kind);
            },
            cancellationToken);
        return error == NodeExistsError ? path : response.ReadString();
    }

    public Task DeleteAsync(string path, CancellationToken cancellationToken) => SendRequestAsync(
        OpCode.Delete,
        request =>
        {
            request.WriteString(path);
            request.WriteInt32(AnyVersion);
        },
        cancellationToken);

    /// <summary>
    /// Returns whether a znode exists, and sets a watch on it. After a result of true, <see cref="WaitForWatchAsync"/> returns when the
    /// znode is deleted.
    /// </summary>
    public async Task<bool> ExistsAsync(string path, CancellationToken cancellationToken) =>
        (await SendRequestAsync(
            OpCode.Exists, request => WritePathAndWatchFlag(request, path, true), cancellationToken)).Error != NoNodeError;

    public async Task<IReadOnlyList<string>> GetChildrenAsync(string path, CancellationToken cancellationToken)
    {
        var (_, response) = await SendRequestAsync(
            OpCode.Children, request => WritePathAndWatchFlag(request, path, false), cancellationToken);
        var children = new string[response.ReadInt32()];
        for (var i = 0; i < children.Length; i++) children[i] = response.ReadString();
        return children;
    }

    /// <summary>Waits for the watch that <see cref="ExistsAsync"/> set to fire.</summary>
    public async Task WaitForWatchAsync(string path, CancellationToken cancellationToken)
    {
        while (!_firedWatches.Remove(path)) ReadHeader(await ReadWithPingsAsync(cancellationToken));
    }

    public async ValueTask DisposeAsync()
    {
        using var socket = _socket;
        if (_stream is null) return;
        await SendAsync(++_lastXid, OpCode.Close, static _ => { }, CancellationToken.None);
        await _stream.CopyToAsync(Stream.Null);   // The server closes the connection, sometimes without a response.
    }

    private static void WritePathAndWatchFlag(JuteWriter request, string path, bool isWatched)
    {
        request.WriteString(path);
        request.WriteBoolean(isWatched);
    }

    private async Task<(int Error, JuteReader Answer)> SendRequestAsync(
        OpCode kind, Action<JuteWriter> write, CancellationToken cancellationToken)
    {
        var xid = ++_lastXid;
        await SendAsync(xid, kind, write, cancellationToken);
        while (true)
        {
            var (responseXid, error, response) = ReadHeader(await ReadWithPingsAsync(cancellationToken));
            if (responseXid != xid) continue;
            if (error is 0 or NoNodeError or NodeExistsError) return (error, response);
            throw new IOException($"ZooKeeper request {kind} failed with error {error}");
        }
    }

    private async Task SendAsync(int xid, OpCode kind, Action<JuteWriter> write, CancellationToken cancellationToken)
    {
        var request = new JuteWriter();
        request.WriteInt32(xid);
        request.WriteInt32((int)kind);
        write(request);
        await _socket.SendAsync(request.ToFrame(), cancellationToken);
    }

    /// <summary>Reads the header of a response. If the frame is a watch event, records its path.</summary>
    private (int Number, int Error, JuteReader Answer) ReadHeader(JuteReader response)
    {
        var xid = response.ReadInt32();
        response.ReadInt64();   // The server's zxid.
        var error = response.ReadInt32();
        if (xid != WatchEventXid) return (xid, error, response);
        response.ReadInt32();   // The event type.
        response.ReadInt32();   // The session state.
        _firedWatches.Add(response.ReadString());
        return (xid, error, response);
    }

    /// <summary>Reads the next frame, and sends pings meanwhile, so that a late response does not let the session expire.</summary>
    private async Task<JuteReader> ReadWithPingsAsync(CancellationToken cancellationToken)
    {
        var next = ReadAsync(cancellationToken);
        while (!next.IsCompleted)
        {
            await ((Task)next).WaitAsync(PingInterval, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!next.IsCompleted) await SendAsync(PingXid, OpCode.Ping, static _ => { }, cancellationToken);
        }

        return await next;
    }

    private async Task<JuteReader> ReadAsync(CancellationToken cancellationToken)
    {
        var length = new byte[sizeof(int)];
        await _stream!.ReadExactlyAsync(length, cancellationToken);   // The session has been opened.
        var frame = new byte[new JuteReader(length).ReadInt32()];
        await _stream.ReadExactlyAsync(frame, cancellationToken);
        return new JuteReader(frame);
    }
}

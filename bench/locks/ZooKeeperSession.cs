using System.Net;
using System.Net.Sockets;

namespace Membership.Bench.Locks;

/// <summary>A minimal ZooKeeper client that implements only what the lock recipe needs, with one request in flight at a time.</summary>
internal sealed class ZooKeeperSession : IAsyncDisposable
{
    /// <summary>The create mode for a znode that exists until it is deleted.</summary>
    public const int Lasting = 0;

    /// <summary>The create mode for a znode that is deleted when its session ends, and whose name gets a sequence number as its suffix.</summary>
    public const int OfSessionAndNumbered = 3;

    private const int TimeoutMs = 30_000;
    private const int PasswordBytes = 16;
    private const int AllPermissions = 31;
    private const int AnyVersion = -1;

    private const int EventNumber = -1;
    private const int PingNumber = -2;

    private const int NoSuchEntry = -101;
    private const int EntryExists = -110;

    private static readonly TimeSpan PingEvery = TimeSpan.FromMilliseconds(TimeoutMs / 3);

    private readonly Socket _socket = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
    private readonly HashSet<string> _changed = [];
    private Stream? _stream;
    private int _lastNumber;

    /// <summary>ZooKeeper's request types.</summary>
    private enum Ask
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
        hello.Int(0);    // Protocol version.
        hello.Long(0);   // Last zxid seen: none.
        hello.Int(TimeoutMs);
        hello.Long(0);   // Session id: 0 requests a new session.
        hello.Blob(new byte[PasswordBytes]);
        hello.Flag(false);
        await _socket.SendAsync(hello.ToFrame(), cancellationToken);
        await ReadAsync(cancellationToken);
    }

    /// <summary>Creates a znode and returns its path, including the sequence number if it has one. An existing znode is left unchanged.</summary>
    public async Task<string> CreateAsync(string path, int kind, CancellationToken cancellationToken)
    {
        var (error, answer) = await AskAsync(
            Ask.Create,
            question =>
            {
                question.Text(path);
                question.Blob([]);
                question.Int(1);   // One ACL entry, which grants all permissions to everyone.
                question.Int(AllPermissions);
                question.Text("world");
                question.Text("anyone");
                question.Int(kind);
            },
            cancellationToken);
        return error == EntryExists ? path : answer.Text();
    }

    public Task DeleteAsync(string path, CancellationToken cancellationToken) => AskAsync(
        Ask.Delete,
        question =>
        {
            question.Text(path);
            question.Int(AnyVersion);
        },
        cancellationToken);

    /// <summary>Returns whether a znode exists, and sets a watch on it. After a result of true, <see cref="ChangedAsync"/> returns when the znode is deleted.</summary>
    public async Task<bool> ExistsAsync(string path, CancellationToken cancellationToken) => (await AskAsync(Ask.Exists, question => Watch(question, path, true), cancellationToken)).Error != NoSuchEntry;

    public async Task<IReadOnlyList<string>> ChildrenAsync(string path, CancellationToken cancellationToken)
    {
        var (_, answer) = await AskAsync(Ask.Children, question => Watch(question, path, false), cancellationToken);
        var children = new string[answer.Int()];
        for (var i = 0; i < children.Length; i++) children[i] = answer.Text();
        return children;
    }

    /// <summary>Waits for the watch that <see cref="ExistsAsync"/> set to fire, and sends pings to keep the session alive.</summary>
    public async Task ChangedAsync(string path, CancellationToken cancellationToken)
    {
        while (!_changed.Remove(path))
        {
            var next = ReadAsync(cancellationToken);
            while (!next.IsCompleted)
            {
                await ((Task)next).WaitAsync(PingEvery, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                if (!next.IsCompleted) await SendAsync(PingNumber, Ask.Ping, static _ => { }, cancellationToken);
            }

            Take(await next);
        }
    }

    public async ValueTask DisposeAsync()
    {
        if (_stream is not null) await AskAsync(Ask.Close, static _ => { }, CancellationToken.None);
        _socket.Dispose();
    }

    private static void Watch(JuteWriter question, string path, bool isWatched)
    {
        question.Text(path);
        question.Flag(isWatched);
    }

    private async Task<(int Error, JuteReader Answer)> AskAsync(Ask kind, Action<JuteWriter> write, CancellationToken cancellationToken)
    {
        var number = ++_lastNumber;
        await SendAsync(number, kind, write, cancellationToken);
        while (true)
        {
            var (answered, error, answer) = Take(await ReadAsync(cancellationToken));
            if (answered != number) continue;
            if (error is 0 or NoSuchEntry or EntryExists) return (error, answer);
            throw new IOException($"ZooKeeper request {kind} failed with error {error}");
        }
    }

    private async Task SendAsync(int number, Ask kind, Action<JuteWriter> write, CancellationToken cancellationToken)
    {
        var question = new JuteWriter();
        question.Int(number);
        question.Int((int)kind);
        write(question);
        await _socket.SendAsync(question.ToFrame(), cancellationToken);
    }

    /// <summary>Reads the header of a response. If the frame is a watch event, records its path.</summary>
    private (int Number, int Error, JuteReader Answer) Take(JuteReader answer)
    {
        var number = answer.Int();
        answer.Long();   // The server's zxid.
        var error = answer.Int();
        if (number != EventNumber) return (number, error, answer);
        answer.Int();   // The event type.
        answer.Int();   // The session state.
        _changed.Add(answer.Text());
        return (number, error, answer);
    }

    private async Task<JuteReader> ReadAsync(CancellationToken cancellationToken)
    {
        var length = new byte[sizeof(int)];
        await _stream!.ReadExactlyAsync(length, cancellationToken);   // The session has been opened.
        var frame = new byte[new JuteReader(length).Int()];
        await _stream.ReadExactlyAsync(frame, cancellationToken);
        return new JuteReader(frame);
    }
}

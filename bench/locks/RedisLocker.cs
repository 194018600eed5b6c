using System.Diagnostics;
using System.Net.Sockets;

namespace Membership.Bench.Locks;

/// <summary>
/// The usual lock pattern on a single Redis server: SET NX with an expiry. It has no replication and no fencing token, and waiting clients
/// poll.
/// </summary>
internal sealed class RedisLocker(string socket) : ILocker
{
    private readonly Socket _socket = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
    private StreamReader? _replies;

    public async Task<TimeSpan> AcquireAndReleaseAsync(string name, CancellationToken cancellationToken)
    {
        if (_replies is null)
        {
            await _socket.ConnectAsync(new UnixDomainSocketEndPoint(socket), cancellationToken);
            _replies = new StreamReader(new NetworkStream(_socket));
        }

        var began = Stopwatch.GetTimestamp();
        while (await SendCommandAsync($"SET {name} 1 NX PX 600000", cancellationToken) != "+OK") await Task.Delay(1, cancellationToken);
        var acquireTime = Stopwatch.GetElapsedTime(began);
        await SendCommandAsync($"DEL {name}", CancellationToken.None);
        return acquireTime;
    }

    public ValueTask DisposeAsync()
    {
        _socket.Dispose();
        return ValueTask.CompletedTask;
    }

    private async Task<string?> SendCommandAsync(string command, CancellationToken cancellationToken)
    {
        await _socket.SendAsync(System.Text.Encoding.ASCII.GetBytes($"{command}\r\n"), cancellationToken);
        return await _replies!.ReadLineAsync(cancellationToken);   // The caller has connected the socket.
    }
}

using System.Net.Sockets;
using System.Text;
using Membership.Namespaces;

namespace Membership.Bench.State;

/// <summary>A Redis server with two replicas and no persistence, and a client that ends each pipeline with WAIT for both.</summary>
internal sealed class RedisWriter(string folder) : IDisposable
{
    private const string Port = "32300";   // Above the ports of the Membership daemons and of etcd.

    private readonly Socket _socket = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
    private readonly DaemonProcess[] _servers = [.. Enumerable.Range(0, 3).Select(server => StartServer(folder, server))];

    public async Task<WriteBatch> ConnectAsync()
    {
        await Eventually.HoldsAsync(
            "both Redis replicas are in sync",
            () => _servers[1..].All(static replica => replica.Log.Contains("Finished with success", StringComparison.Ordinal)),
            () => string.Join('\n', _servers.Select(static server => server.Log)));
        await _socket.ConnectAsync(new UnixDomainSocketEndPoint($"{folder}/redis0/socket"));
        var value = Encoding.ASCII.GetString(Workload.Value);
        var commands =
            Array.ConvertAll(Workload.Keys, key => $"*3\r\n$3\r\nSET\r\n${key.Length}\r\n{key}\r\n${value.Length}\r\n{value}\r\n");
        var pipeline = Encoding.ASCII.GetBytes($"{string.Concat(commands)}WAIT 2 0\r\n");
        var stream = new NetworkStream(_socket);
        return async count =>
        {
            await stream.WriteAsync(pipeline.AsMemory((commands.Length - count) * commands[0].Length));
            var replies = new byte[(count * "+OK\r\n".Length) + ":2\r\n".Length];
            await stream.ReadExactlyAsync(replies);
            if (!replies.AsSpan().EndsWith(":2\r\n"u8)) throw new IOException($"Redis responded: {Encoding.ASCII.GetString(replies)}");
        };
    }

    public void Dispose()
    {
        _socket.Dispose();
        foreach (var server in _servers) server.Dispose();
    }

    private static DaemonProcess StartServer(string folder, int server)
    {
        var own = Directory.CreateDirectory($"{folder}/redis{server}").FullName;
        string[] role = server == 0
            ? ["--bind", "127.0.0.1", "--port", Port, "--repl-diskless-sync-delay", "0"]
            : ["--port", "0", "--replicaof", "127.0.0.1", Port];
        return DaemonProcess.StartProgram(
            "redis-server", null, null, ["--unixsocket", $"{own}/socket", "--save", "", "--dir", own, .. role]);
    }
}

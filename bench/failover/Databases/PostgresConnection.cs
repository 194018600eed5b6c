using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using System.Text;

namespace Membership.Bench.Failover.Databases;

/// <summary>A blocking connection to a PostgreSQL server that trusts the client. It sends simple queries only.</summary>
internal sealed class PostgresConnection : IDisposable
{
    private const int Port = 5432, ProtocolVersion = 3 << 16, LengthBytes = sizeof(int);

    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromMilliseconds(250), ResponseTimeout = TimeSpan.FromSeconds(2);

    private readonly NetworkStream _stream;

    private PostgresConnection(Socket socket) =>
        _stream = new NetworkStream(socket, ownsSocket: true) { ReadTimeout = (int)ResponseTimeout.TotalMilliseconds };

    /// <summary>Connects from the network namespace of the calling thread.</summary>
    /// <exception cref="IOException">The server cannot be reached, or refuses the connection.</exception>
    public static PostgresConnection Open(IPAddress server)
    {
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            using var limit = new CancellationTokenSource(ConnectTimeout);
            socket.ConnectAsync(server, Port, limit.Token).AsTask().GetAwaiter().GetResult();
            var connection = new PostgresConnection(socket);
            connection.Send([], [.. ToBytes(ProtocolVersion), .. "user\0postgres\0\0"u8]);
            connection.ReadResponse();
            return connection;
        }
        catch (Exception failure) when (failure is SocketException or OperationCanceledException or IOException)
        {
            socket.Dispose();
            throw new IOException($"cannot connect to PostgreSQL on {server}: {failure.Message}", failure);
        }
    }

    /// <summary>Runs a statement, and returns the first column of its rows.</summary>
    /// <exception cref="IOException">The server has reported an error or a warning, or has not responded in time.</exception>
    public List<string> Query(string statement)
    {
        Send("Q"u8, Encoding.UTF8.GetBytes($"{statement}\0"));
        return ReadResponse();
    }

    public void Dispose() => _stream.Dispose();

    private void Send(ReadOnlySpan<byte> kind, ReadOnlySpan<byte> body) =>
        _stream.Write([.. kind, .. ToBytes(LengthBytes + body.Length), .. body]);

    private List<string> ReadResponse()
    {
        List<string> rows = [];
        Span<byte> header = stackalloc byte[1 + LengthBytes];
        while (true)
        {
            _stream.ReadExactly(header);
            var body = new byte[BinaryPrimitives.ReadInt32BigEndian(header[1..]) - LengthBytes];
            _stream.ReadExactly(body);
            switch ((char)header[0])
            {
                case 'Z': return rows;
                case 'D':
                    var column = body.AsSpan(sizeof(short));
                    rows.Add(Encoding.UTF8.GetString(column.Slice(LengthBytes, BinaryPrimitives.ReadInt32BigEndian(column))));
                    break;

                // A warning counts too: PostgreSQL reports with one that a commit may not have been replicated.
                case 'E' or 'N': throw new IOException(Encoding.UTF8.GetString(body).Replace('\0', ' '));
                default: break;
            }
        }
    }

    private static byte[] ToBytes(int value) => BitConverter.GetBytes(IPAddress.HostToNetworkOrder(value));
}

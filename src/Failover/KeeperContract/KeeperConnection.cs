using System.Buffers;
using System.Net.Sockets;
using System.Runtime.CompilerServices;

namespace Membership.KeeperContract;

/// <summary>
/// The daemon's end of one connection to its keeper. It does not reconnect: the caller creates a new connection and sends hello again.
/// </summary>
/// <remarks>Any thread may send. Only one may read.</remarks>
public sealed class KeeperConnection : IAsyncDisposable
{
    private readonly NetworkStream _stream;
    private readonly LineReader _lines;
    private readonly SemaphoreSlim _sending = new(1);

    private KeeperConnection(Socket socket) => _lines = new LineReader(_stream = new NetworkStream(socket, ownsSocket: true));

    /// <summary>Whether a further event has arrived, so that <see cref="ReadAsync"/> yields it without waiting.</summary>
    public bool HasEvent => _lines.HasLine;

    /// <summary>Connects to the keeper that listens in the given directory.</summary>
    /// <exception cref="SocketException">No keeper is listening there.</exception>
    public static async Task<KeeperConnection> ConnectAsync(string directory, CancellationToken cancellationToken)
    {
        var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        try
        {
            await socket.ConnectAsync(new UnixDomainSocketEndPoint(KeeperDirectory.GetSocketPath(directory)), cancellationToken);
            return new KeeperConnection(socket);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    /// <summary>Sends one command. Returns false if the connection is lost, in which case <see cref="ReadAsync"/> ends too.</summary>
    public ValueTask<bool> SendAsync(KeeperCommand command, CancellationToken cancellationToken) =>
        SendAllAsync([command], cancellationToken);

    /// <summary>Sends commands in one write, so that the keeper handles them together. Returns false if the connection is lost.</summary>
    public async ValueTask<bool> SendAllAsync(IEnumerable<KeeperCommand> commands, CancellationToken cancellationToken)
    {
        var lines = new ArrayBufferWriter<byte>();
        foreach (var command in commands) lines.Write(KeeperJson.SerializeLine(command));
        await _sending.WaitAsync(cancellationToken);
        try
        {
            // The write is not cancellable, because a partial line would corrupt the next one.
            await _stream.WriteAsync(lines.WrittenMemory, CancellationToken.None);
            return true;
        }
        catch (Exception e) when (e is IOException or ObjectDisposedException)
        {
            return false;
        }
        finally
        {
            _sending.Release();
        }
    }

    /// <summary>
    /// Reads the keeper's events in order, until the connection is lost or <see cref="DisposeAsync"/> is called. A line that cannot be
    /// parsed, such as one from a newer keeper, is returned as <see cref="KeeperEvent.Rejected"/>.
    /// </summary>
    public async IAsyncEnumerable<KeeperEvent> ReadAsync([EnumeratorCancellation] CancellationToken cancellationToken)
    {
        while (await ReadLineOrNullAsync(_lines, cancellationToken) is { } line)
        {
            yield return KeeperJson.TryRead(line.Span, out KeeperEvent? keeperEvent, out var error)
                ? Sanitize(keeperEvent)
                : new KeeperEvent.Rejected($"cannot parse a message from the keeper: {error}");
        }
    }

    /// <summary>Sanitizes an event's reason texts, which quote program output.</summary>
    private static KeeperEvent Sanitize(KeeperEvent keeperEvent) => keeperEvent switch
    {
        KeeperEvent.Stopped stopped => stopped with { Reason = SingleLineText.Sanitize(stopped.Reason) },
        KeeperEvent.Troubled troubled => troubled with { Reason = SingleLineText.Sanitize(troubled.Reason) },
        KeeperEvent.FenceResult powered =>
            powered with
            {
                Reason = SingleLineText.Sanitize(powered.Reason),
                Silent = powered.Silent is { } silent ? SingleLineText.Sanitize(silent) : null,
            },
        KeeperEvent.WatchdogStatus guarded => guarded with { Reason = SingleLineText.Sanitize(guarded.Reason) },
        KeeperEvent.Rejected rejected => rejected with { Reason = SingleLineText.Sanitize(rejected.Reason) },
        KeeperEvent.Inventory holding =>
            holding with
            {
                Resources = [.. holding.Resources.Select(static held => held with { Reason = SingleLineText.Sanitize(held.Reason) })],
            },
        _ => keeperEvent,
    };

    /// <summary>Closes the connection. The keeper keeps its resources running while the lease is valid.</summary>
    public ValueTask DisposeAsync() => _stream.DisposeAsync();

    private static async ValueTask<ReadOnlyMemory<byte>?> ReadLineOrNullAsync(LineReader lines, CancellationToken cancellationToken)
    {
        try
        {
            return await lines.ReadAsync(cancellationToken);
        }
        catch (Exception e) when (e is IOException or InvalidDataException or ObjectDisposedException)
        {
            return null;
        }
    }
}

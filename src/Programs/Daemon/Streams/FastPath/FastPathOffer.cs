using Google.Protobuf;
using Membership.Daemon.Ring;
using Membership.Grpc.Unix;

namespace Membership.Daemon.Streams.FastPath;

/// <summary>Offers sessions a local fast-path socket, which has lower latency than their gRPC stream.</summary>
internal interface IFastPathProvider
{
    /// <summary>
    /// Creates a fast-path offer for a client, or returns null if the client cannot reach the socket. Disposing the offer withdraws it and
    /// closes its connection.
    /// </summary>
    FastPathOffer? CreateOffer(UnixPeer? client);
}

/// <summary>An offer that lets one session's client switch to the local fast-path socket.</summary>
/// <param name="ticket">The one-time secret that the client must present when it connects.</param>
/// <param name="requestBytesMax">The maximum size of a request. A larger request ends the session.</param>
/// <param name="onWithdrawn">Called when the offer is withdrawn.</param>
internal sealed class FastPathOffer(Guid ticket, int requestBytesMax, Action onWithdrawn) : IDisposable
{
    /// <summary>
    /// The maximum number of bytes that the ring thread reads or writes at a time. The thread pool handles larger messages.
    /// </summary>
    public const int RingThreadIoBytesMax = 16 * 1024;

    private readonly TaskCompletionSource<IClientConnection> _accepted = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private IDisposable? _connection;

    /// <summary>The one-time secret that the client must present when it connects.</summary>
    public ByteString Ticket => ByteString.CopyFrom(ticket.ToByteArray());

    /// <summary>Completes when the client has connected and presented its ticket.</summary>
    public Task Accepted => _accepted.Task;

    /// <summary>Attaches the client's connection to the offer. Returns false if the offer is no longer open.</summary>
    public bool TryAccept(IClientConnection client) => _accepted.TrySetResult(client);

    /// <summary>
    /// Opens the fast-path connection on which the session continues. Call it once, after <see cref="Accepted"/> has completed.
    /// </summary>
    public async Task<FastPathConnection<T>> OpenAsync<T>(FastPathRequestFormat<T> requests) where T : class
    {
        var connection = new FastPathConnection<T>(await _accepted.Task, requestBytesMax, requests);
        _connection = connection;
        return connection;
    }

    public void Dispose()
    {
        onWithdrawn();
        if (_connection is { } connection) connection.Dispose();
        else if (!_accepted.TrySetCanceled() && _accepted.Task.IsCompletedSuccessfully) _accepted.Task.Result.Dispose();
    }
}

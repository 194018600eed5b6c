using Google.Protobuf;
using Membership.Daemon.Ring;
using Membership.Grpc.Unix;

namespace Membership.Daemon.Streams.Lanes;

/// <summary>Offers sessions a local fast-path socket, which has lower latency than their gRPC stream.</summary>
internal interface ILanes
{
    /// <summary>Creates a fast-path offer for a client, or returns null if the client cannot reach the socket. Disposing the offer withdraws it and closes its connection.</summary>
    LaneOffer? Offer(UnixPeer? client);
}

/// <summary>An offer that lets one session's client switch to the local fast-path socket.</summary>
/// <param name="ticket">The one-time secret that the client must present when it connects.</param>
/// <param name="requestBytesMax">The maximum size of a request. A larger request ends the session.</param>
/// <param name="withdrawn">Called when the offer is withdrawn.</param>
internal sealed class LaneOffer(Guid ticket, int requestBytesMax, Action withdrawn) : IDisposable
{
    /// <summary>The maximum number of bytes that the ring thread reads or writes at a time. The thread pool handles larger messages.</summary>
    public const int SmallBytes = 16 * 1024;

    private readonly TaskCompletionSource<IClientConnection> _taken = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private IDisposable? _lane;

    /// <summary>The one-time secret that the client must present when it connects.</summary>
    public ByteString Ticket => ByteString.CopyFrom(ticket.ToByteArray());

    /// <summary>Completes when the client has connected and presented its ticket.</summary>
    public Task Taken => _taken.Task;

    /// <summary>Attaches the client's connection to the offer. Returns false if the offer is no longer open.</summary>
    public bool Take(IClientConnection client) => _taken.TrySetResult(client);

    /// <summary>Opens the fast-path connection on which the session continues. Call it once, after <see cref="Taken"/> has completed.</summary>
    public async Task<SessionLane<T>> OpenAsync<T>(LaneRequests<T> requests) where T : class
    {
        var lane = new SessionLane<T>(await _taken.Task, requestBytesMax, requests);
        _lane = lane;
        return lane;
    }

    public void Dispose()
    {
        withdrawn();
        if (_lane is { } lane) lane.Dispose();
        else if (!_taken.TrySetCanceled() && _taken.Task.IsCompletedSuccessfully) _taken.Task.Result.Dispose();
    }
}

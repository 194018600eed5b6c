using System.Collections.Concurrent;
using System.Net.Sockets;
using System.Security.Cryptography;
using Membership.Daemon.Ring;
using Membership.Grpc.Unix;
using Membership.KeeperContract;

namespace Membership.Daemon.Streams.FastPath;

/// <summary>
/// Listens on the local fast-path socket, next to the daemon's API socket, where a client redeems the ticket that its session received. A
/// connection without a valid ticket is closed within one second.
/// </summary>
internal sealed class FastPathListener : IFastPathProvider, IAsyncDisposable
{
    /// <summary>The suffix that is appended to the path of the daemon's API socket to form the fast-path socket's path.</summary>
    public const string SocketPathSuffix = ".lane";

    private const int TicketBytes = 16;

    /// <summary>
    /// The maximum number of connections that have not presented a ticket yet. Further connections wait in the listen backlog.
    /// </summary>
    private const int PendingConnectionsMax = 64;

    private static readonly TimeSpan TicketTimeout = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan AcceptRetryDelay = TimeSpan.FromMilliseconds(100);
    private static readonly byte[] Acknowledgement = [1];

    private readonly Socket _listener = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
    private readonly ConcurrentDictionary<Guid, (FastPathOffer Offer, UnixPeer? Client)> _offers = new();
    private readonly SemaphoreSlim _pendingConnections = new(PendingConnectionsMax);
    private readonly CancellationTokenSource _closing = new();
    private readonly CancellationToken _closingToken;
    private readonly string _path;
    private readonly ClientSocketPoller _sockets;
    private readonly int _requestBytesMax;
    private readonly Task _accepting;

    /// <param name="path">The socket path to listen on. It must not be in use.</param>
    /// <param name="mode">The file permissions of the socket, which determine who may connect.</param>
    /// <param name="sockets">The ring thread's poll set, which reports when a client socket is readable.</param>
    /// <param name="requestBytesMax">The maximum size of a request in bytes.</param>
    /// <exception cref="SocketException">The socket cannot be bound to the path.</exception>
    public FastPathListener(string path, UnixFileMode mode, ClientSocketPoller sockets, int requestBytesMax)
    {
        (_path, _sockets, _requestBytesMax, _closingToken) = (path, sockets, requestBytesMax, _closing.Token);
        _listener.Bind(new UnixDomainSocketEndPoint(path));
        File.SetUnixFileMode(path, mode);   // No race: clients cannot connect until Listen is called.
        _listener.Listen();
        _accepting = AcceptAsync();
        _accepting.StopProcessOnFailure("accepting connections on the fast-path socket");
    }

    /// <inheritdoc/>
    public FastPathOffer? CreateOffer(UnixPeer? client)
    {
        if (client is null) return null;
        var ticket = new Guid(RandomNumberGenerator.GetBytes(TicketBytes));
        var offer = new FastPathOffer(ticket, _requestBytesMax, () => _offers.TryRemove(ticket, out _));
        _offers[ticket] = (offer, client);
        return offer;
    }

    public async ValueTask DisposeAsync()
    {
        await _closing.CancelAsync();
        await _accepting;
        _listener.Dispose();
        File.Delete(_path);
        _closing.Dispose();
    }

    private async Task AcceptAsync()
    {
        try
        {
            while (true)
            {
                await _pendingConnections.WaitAsync(_closingToken);
                try
                {
                    RedeemTicketAsync(await _listener.AcceptAsync(_closingToken))
                        .LogOnFailure("admitting a client to the fast-path socket");
                }
                catch (SocketException)
                {
                    _pendingConnections.Release();
                    // For example, too many open files. Sessions use their gRPC streams meanwhile.
                    await Task.Delay(AcceptRetryDelay, TimeProvider.System, _closingToken);
                }
            }
        }
        catch (OperationCanceledException)
        {
            // The daemon is shutting down.
        }
    }

    private async Task RedeemTicketAsync(Socket socket)
    {
        var client = new ClientSocket(socket, _sockets);
        var isAdmitted = false;
        try
        {
            var ticketWaiter = new ReadableWaiter();
            client.NotifyWhenReadable(ticketWaiter);
            await ticketWaiter.Readable.WaitAsync(TicketTimeout, TimeProvider.System, _closingToken);
            var ticket = new byte[TicketBytes];
            // A ticket is valid only once, and only for the process to which it was issued.
            isAdmitted = client.Receive(ticket) == TicketBytes && _offers.TryRemove(new Guid(ticket), out var offered)
                && UnixPeer.Of(socket) == offered.Client
                && client.Send(Acknowledgement) == Acknowledgement.Length && offered.Offer.TryAccept(client);
        }
        catch (Exception error) when (error is IOException or OperationCanceledException or TimeoutException)
        {
            // The client disconnected or timed out, or the daemon is stopping. It does not get the fast path.
        }
        finally
        {
            if (!isAdmitted) client.Dispose();
            _pendingConnections.Release();
        }
    }

    // Waits through the ring thread's poll set. After one .NET asynchronous read, the runtime would wake up for every arrival for the life
    // of the connection.
    private sealed class ReadableWaiter : IRingClient
    {
        private readonly TaskCompletionSource _readable = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public Task Readable => _readable.Task;

        public void OnReadable() => _readable.TrySetResult();
    }
}

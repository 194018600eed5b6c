using System.Collections.Concurrent;
using System.Net.Sockets;
using System.Security.Cryptography;
using Membership.Daemon.Ring;
using Membership.Grpc.Unix;
using Membership.KeeperContract;

namespace Membership.Daemon.Streams.Lanes;

/// <summary>The socket next to the daemon's where a session's client takes the lane that it was offered. Whoever has no ticket gets nothing, and is gone after a second.</summary>
internal sealed class LaneDoor : ILanes, IAsyncDisposable
{
    /// <summary>Behind the name of the daemon's socket.</summary>
    public const string Suffix = ".lane";

    private const int TicketBytes = 16;

    /// <summary>Connections that have not shown their ticket yet; beyond it the next ones wait to be accepted.</summary>
    private const int StrangersMax = 64;

    private static readonly TimeSpan TicketMax = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan AcceptAgain = TimeSpan.FromMilliseconds(100);
    private static readonly byte[] Welcome = [1];

    private readonly Socket _listener = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
    private readonly ConcurrentDictionary<Guid, (LaneOffer Offer, UnixPeer? Client)> _offers = new();
    private readonly SemaphoreSlim _strangers = new(StrangersMax);
    private readonly CancellationTokenSource _closing = new();
    private readonly CancellationToken _closes;
    private readonly string _path;
    private readonly ClientSockets _sockets;
    private readonly int _requestBytesMax;
    private readonly Task _accepting;

    /// <param name="path">Where nobody listens.</param>
    /// <param name="mode">Who may connect.</param>
    /// <param name="sockets">Tell when clients can be read from.</param>
    /// <param name="requestBytesMax">The longest request.</param>
    /// <exception cref="SocketException">Nobody can listen there.</exception>
    public LaneDoor(string path, UnixFileMode mode, ClientSockets sockets, int requestBytesMax)
    {
        (_path, _sockets, _requestBytesMax, _closes) = (path, sockets, requestBytesMax, _closing.Token);
        _listener.Bind(new UnixDomainSocketEndPoint(path));
        File.SetUnixFileMode(path, mode);   // nobody can connect before the next line
        _listener.Listen();
        _accepting = AcceptAsync();
        _accepting.StopOnFailure("accepting connections on the lane socket");
    }

    /// <inheritdoc/>
    public LaneOffer? Offer(UnixPeer? client)
    {
        if (client is null) return null;
        var ticket = new Guid(RandomNumberGenerator.GetBytes(TicketBytes));
        var offer = new LaneOffer(ticket, _requestBytesMax, () => _offers.TryRemove(ticket, out _));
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
                await _strangers.WaitAsync(_closes);
                try
                {
                    LetInAsync(await _listener.AcceptAsync(_closes)).LogOnFailure("admitting a client to its lane");
                }
                catch (SocketException)
                {
                    _strangers.Release();
                    await Task.Delay(AcceptAgain, TimeProvider.System, _closes);   // too many files are open, say; sessions go on by their streams meanwhile
                }
            }
        }
        catch (OperationCanceledException)
        {
            // The daemon stops.
        }
    }

    private async Task LetInAsync(Socket socket)
    {
        var client = new ClientSocket(socket, _sockets);
        var isTaken = false;
        try
        {
            var newcomer = new Newcomer();
            client.Await(newcomer);
            await newcomer.HasSpoken.WaitAsync(TicketMax, TimeProvider.System, _closes);
            var ticket = new byte[TicketBytes];
            // A ticket is of use to the process that it was given to, and once.
            isTaken = client.Receive(ticket) == TicketBytes && _offers.TryRemove(new Guid(ticket), out var offered) && UnixPeer.Of(socket) == offered.Client
                && client.Send(Welcome) == Welcome.Length && offered.Offer.Take(client);
        }
        catch (Exception gone) when (gone is IOException or OperationCanceledException or TimeoutException)
        {
            // Whoever it was has no lane.
        }
        finally
        {
            if (!isTaken) client.Dispose();
            _strangers.Release();
        }
    }

    // .NET's own waiting would be woken for each arrival as long as the connection lasts.
    private sealed class Newcomer : IRingClient
    {
        private readonly TaskCompletionSource _hasSpoken = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public Task HasSpoken => _hasSpoken.Task;

        public void OnReadable() => _hasSpoken.TrySetResult();
    }
}

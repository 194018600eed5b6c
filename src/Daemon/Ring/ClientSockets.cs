using System.Collections.Concurrent;
using System.Runtime.InteropServices;

namespace Membership.Daemon.Ring;

/// <summary>Sockets of clients that the ring thread listens to itself.</summary>
internal sealed class ClientSockets : IDisposable
{
    /// <summary>Clients called in one turn; the others are in the next one, so that the token never waits long for them.</summary>
    private const int CallsPerTurn = 16;

    private readonly Epoll _epoll = new(CallsPerTurn);
    private readonly ConcurrentDictionary<long, IRingClient> _awaited = new();

    /// <summary>Can be read from when a client can be called.</summary>
    public int Descriptor => _epoll.Descriptor;

    /// <summary>Calls the client once, as soon as something can be read. Any thread.</summary>
    public void Await(SafeHandle socket, IRingClient client)
    {
        try
        {
            var isHeld = false;
            socket.DangerousAddRef(ref isHeld);   // nobody else can get its number meanwhile
            try
            {
                var descriptor = (int)socket.DangerousGetHandle();
                _awaited[descriptor] = client;
                if (!_epoll.TryWatch(descriptor, Libc.EpollIn | Libc.EpollOneShot)) throw new InvalidOperationException($"epoll_ctl failed: {Libc.Describe(Libc.Errno)}");
            }
            finally
            {
                socket.DangerousRelease();
            }
        }
        catch (ObjectDisposedException)
        {
            // The session or the ring thread is over, and tells so to whoever waits.
        }
    }

    /// <summary>Calls nobody any more for a socket that is about to be closed.</summary>
    public void Forget(SafeHandle socket) => _awaited.TryRemove(socket.DangerousGetHandle(), out _);

    /// <summary>Calls those that can be read from, as many as one turn allows. Ring thread.</summary>
    public void Call()
    {
        foreach (var descriptor in _epoll.Look())
        {
            if (_awaited.TryRemove(descriptor, out var client)) client.OnReadable();
        }
    }

    public void Dispose()
    {
        _epoll.Dispose();
        _awaited.Clear();
    }
}

using System.Collections.Concurrent;
using System.Runtime.InteropServices;
using Membership.Linux;

namespace Membership.Daemon.Ring;

/// <summary>The set of local client sockets that the ring thread polls directly.</summary>
internal sealed class ClientSocketPoller : IDisposable
{
    /// <summary>
    /// The maximum number of clients served per ring loop iteration, so that clients never delay the token for long. The rest are served in
    /// the next iteration.
    /// </summary>
    private const int ClientsPerIteration = 16;

    private readonly Epoll _epoll = new(ClientsPerIteration);
    private readonly ConcurrentDictionary<long, IRingClient> _callbacks = new();

    /// <summary>The epoll descriptor, which becomes readable when any registered client socket is readable.</summary>
    public int Descriptor => _epoll.Descriptor;

    /// <summary>Registers a one-shot callback for when the socket becomes readable. Thread-safe.</summary>
    public void NotifyWhenReadable(SafeHandle socket, IRingClient client)
    {
        try
        {
            var isHeld = false;
            socket.DangerousAddRef(ref isHeld);   // Prevents the descriptor number from being reused during this call.
            try
            {
                var descriptor = (int)socket.DangerousGetHandle();
                _callbacks[descriptor] = client;
                if (!_epoll.TryWatch(descriptor, Libc.EpollIn | Libc.EpollOneShot))
                    throw new InvalidOperationException($"epoll_ctl failed: {Libc.Describe(Libc.Errno)}");
            }
            finally
            {
                socket.DangerousRelease();
            }
        }
        catch (ObjectDisposedException)
        {
            // The session or the ring thread has ended. Its own shutdown notifies any waiting task.
        }
    }

    /// <summary>Removes the callback of a socket that is about to be closed.</summary>
    public void Unregister(SafeHandle socket) => _callbacks.TryRemove(socket.DangerousGetHandle(), out _);

    /// <summary>Invokes the callbacks of readable sockets, up to the limit per loop iteration. Called on the ring thread.</summary>
    public void DispatchReadable()
    {
        foreach (var descriptor in _epoll.PollReady())
        {
            if (_callbacks.TryRemove(descriptor, out var client)) client.OnReadable();
        }
    }

    public void Dispose()
    {
        _epoll.Dispose();
        _callbacks.Clear();
    }
}

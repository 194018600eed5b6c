using System.Runtime.InteropServices;
using Membership.Linux;
using Microsoft.Win32.SafeHandles;

namespace Membership.Daemon.Ring;

/// <summary>Wraps epoll(7), so that the cost of the ring loop's wait does not grow with the number of idle descriptors.</summary>
/// <remarks>Any thread may add or remove descriptors. Only one thread may poll.</remarks>
internal sealed unsafe class Epoll : IDisposable
{
    // struct epoll_event is packed on x86-64 and padded on all other architectures.
    private static readonly int DataOffset = RuntimeInformation.ProcessArchitecture == Architecture.X64 ? 4 : 8;
    private static readonly int EventBytes = DataOffset + sizeof(long);

    private readonly SafeFileHandle _handle;
    private readonly byte[] _events;
    private readonly int[] _ready;

    /// <param name="readyMax">The maximum number of ready descriptors that one poll returns. The next poll returns the rest.</param>
    public Epoll(int readyMax)
    {
        var descriptor = Libc.EpollCreate(Libc.EpollCloseOnExec);
        if (descriptor < 0) throw new InvalidOperationException($"epoll_create1 failed: {Libc.Describe(Libc.Errno)}");
        _handle = new SafeFileHandle(descriptor, ownsHandle: true);
        (_events, _ready) = (new byte[readyMax * EventBytes], new int[readyMax]);
    }

    /// <summary>The epoll descriptor, which is readable while any watched descriptor is ready.</summary>
    public int Descriptor => (int)_handle.DangerousGetHandle();

    /// <summary>
    /// Watches a descriptor for the given events, replacing any earlier event mask. Returns false and sets errno if the kernel refuses.
    /// </summary>
    /// <exception cref="ObjectDisposedException">This instance has been disposed.</exception>
    public bool TryWatch(int descriptor, uint events) =>
        Control(Libc.EpollChange, descriptor, events) || Control(Libc.EpollAdd, descriptor, events);

    /// <summary>
    /// Stops watching a descriptor. Closing the descriptor is not enough, because a child process that is being started may hold a copy.
    /// </summary>
    public void Unwatch(int descriptor) => Control(Libc.EpollRemove, descriptor, 0);

    /// <summary>Returns the ready descriptors without blocking. The span is valid until the next poll.</summary>
    public ReadOnlySpan<int> PollReady()
    {
        fixed (byte* events = _events)
        {
            var count = Math.Max(0, Libc.EpollWait(Descriptor, events, _ready.Length, 0));
            for (var i = 0; i < count; i++) _ready[i] = (int)*(long*)(events + (i * EventBytes) + DataOffset);
            return _ready.AsSpan(0, count);
        }
    }

    public void Dispose() => _handle.Dispose();

    private bool Control(int operation, int descriptor, uint events)
    {
        var epollEvent = stackalloc byte[EventBytes];
        *(uint*)epollEvent = events;
        *(long*)(epollEvent + DataOffset) = descriptor;
        var isHeld = false;
        _handle.DangerousAddRef(ref isHeld);
        try
        {
            return Libc.EpollControl(Descriptor, operation, descriptor, epollEvent) == 0;
        }
        finally
        {
            _handle.DangerousRelease();
        }
    }
}

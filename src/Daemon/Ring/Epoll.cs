using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Membership.Daemon.Ring;

/// <summary>Many descriptors behind one (epoll(7)): however many of them say nothing, a wait of the loop costs the same.</summary>
/// <remarks>Any thread may say what is watched; one looks.</remarks>
internal sealed unsafe class Epoll : IDisposable
{
    // struct epoll_event has no gap on x86-64, and one everywhere else.
    private static readonly int NumberAt = RuntimeInformation.ProcessArchitecture == Architecture.X64 ? 4 : 8;
    private static readonly int EventBytes = NumberAt + sizeof(long);

    private readonly SafeFileHandle _handle;
    private readonly byte[] _events;
    private readonly int[] _ready;

    /// <param name="readyMax">So many one look finds; the others are found by the next.</param>
    public Epoll(int readyMax)
    {
        var descriptor = Libc.EpollCreate(Libc.EpollCloseOnExec);
        if (descriptor < 0) throw new InvalidOperationException($"epoll_create1 failed: {Libc.Describe(Libc.Errno)}");
        _handle = new SafeFileHandle(descriptor, ownsHandle: true);
        (_events, _ready) = (new byte[readyMax * EventBytes], new int[readyMax]);
    }

    /// <summary>Can be read from while a look would find something.</summary>
    public int Descriptor => (int)_handle.DangerousGetHandle();

    /// <summary>Watches a descriptor for these events, in place of any others. False: the kernel refuses, and errno says why.</summary>
    /// <exception cref="ObjectDisposedException">This is over.</exception>
    public bool TryWatch(int descriptor, uint events) => Control(Libc.EpollChange, descriptor, events) || Control(Libc.EpollAdd, descriptor, events);

    /// <summary>Watches it no more. To close it is not enough while a process that is being started has a copy.</summary>
    public void Forget(int descriptor) => Control(Libc.EpollRemove, descriptor, 0);

    /// <summary>The descriptors that are ready, until the next look. Does not wait.</summary>
    public ReadOnlySpan<int> Look()
    {
        fixed (byte* events = _events)
        {
            var count = Math.Max(0, Libc.EpollWait(Descriptor, events, _ready.Length, 0));
            for (var i = 0; i < count; i++) _ready[i] = (int)*(long*)(events + (i * EventBytes) + NumberAt);
            return _ready.AsSpan(0, count);
        }
    }

    public void Dispose() => _handle.Dispose();

    private bool Control(int operation, int descriptor, uint events)
    {
        var wanted = stackalloc byte[EventBytes];
        *(uint*)wanted = events;
        *(long*)(wanted + NumberAt) = descriptor;
        var isHeld = false;
        _handle.DangerousAddRef(ref isHeld);
        try
        {
            return Libc.EpollControl(Descriptor, operation, descriptor, wanted) == 0;
        }
        finally
        {
            _handle.DangerousRelease();
        }
    }
}

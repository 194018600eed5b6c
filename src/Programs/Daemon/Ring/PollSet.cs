using System.Runtime.InteropServices;
using Membership.Linux;

namespace Membership.Daemon.Ring;

/// <summary>
/// The descriptors that one ring loop iteration polls. The set is rebuilt in every iteration, which is cheap and avoids keeping it in sync
/// with the sockets.
/// </summary>
internal sealed unsafe class PollSet(int capacity) : IDisposable
{
    private readonly Libc.PollEntry* _entries = (Libc.PollEntry*)NativeMemory.AllocZeroed((nuint)(capacity * sizeof(Libc.PollEntry)));
    private int _count;

    /// <summary>Removes all descriptors from the set.</summary>
    public void Clear() => _count = 0;

    /// <summary>Adds a descriptor and returns its index for use with <see cref="GetReadyEvents"/>.</summary>
    public int Add(int descriptor, short events)
    {
        if (_count == capacity) throw new InvalidOperationException($"the poll set is limited to {capacity} descriptors");
        _entries[_count] = new Libc.PollEntry { Descriptor = descriptor, Events = events };
        return _count++;
    }

    /// <summary>Returns the events (revents) that the last wait reported for an entry, or 0 if there were none.</summary>
    public short GetReadyEvents(int index) => _entries[index].ReturnedEvents;

    /// <summary>
    /// Blocks until a descriptor is ready or the timeout expires. A null timeout waits indefinitely. Returns early if interrupted by a
    /// signal.
    /// </summary>
    public void Wait(long? nanoseconds)
    {
        int ready;
        if (nanoseconds is { } limit)
        {
            var timeout = new Libc.TimeSpec { Seconds = limit / 1_000_000_000, Nanoseconds = limit % 1_000_000_000 };
            ready = Libc.Poll(_entries, (nuint)_count, &timeout, null);
        }
        else
        {
            ready = Libc.Poll(_entries, (nuint)_count, null, null);
        }

        if (ready >= 0) return;
        var errno = Libc.Errno;
        for (var index = 0; index < _count; index++) _entries[index].ReturnedEvents = 0;
        if (errno != Libc.Eintr) throw new InvalidOperationException($"ppoll failed: {Libc.Describe(errno)}");
    }

    public void Dispose() => NativeMemory.Free(_entries);
}

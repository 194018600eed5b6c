using System.Buffers.Binary;
using System.Diagnostics;
using Microsoft.Win32.SafeHandles;

namespace Membership.Linux;

/// <summary>
/// The deadline until which a command may run under its lock, stored in an in-memory file. <c>mbr</c> writes it, and the processes that
/// kill the command at the deadline read it.
/// </summary>
/// <remarks>
/// A shared file is used instead of messages, so that a reader that was frozen sees the latest deadline and not the oldest queued one.
/// </remarks>
public sealed class CommandDeadline(SafeFileHandle file) : IDisposable
{
    /// <summary>The file size. The deadline is stored twice, so a reader can detect a concurrent write and read again.</summary>
    private const int Bytes = 2 * sizeof(long);

    public int Descriptor => (int)file.DangerousGetHandle();

    /// <summary>
    /// Returns the CLOCK_MONOTONIC timestamp that lies the given time in the future. All processes on the host share this clock.
    /// </summary>
    public static long TimestampAfter(TimeSpan time) => Stopwatch.GetTimestamp() + (long)(time.TotalSeconds * Stopwatch.Frequency);

    /// <summary>Returns the time remaining until a CLOCK_MONOTONIC timestamp.</summary>
    public static TimeSpan TimeUntil(long timestamp) => Stopwatch.GetElapsedTime(Stopwatch.GetTimestamp(), timestamp);

    /// <summary>Creates the shared file with a deadline that has already passed.</summary>
    /// <exception cref="IOException">The in-memory file cannot be created.</exception>
    public static CommandDeadline Create()
    {
        var descriptor = FileCalls.CreateMemoryFile("time of a command", FileCalls.MemoryFileCloseOnExec);
        if (descriptor < 0) throw new IOException($"cannot create shared memory for the command's deadline: {Libc.Describe(Libc.Errno)}");
        var time = new CommandDeadline(new SafeFileHandle(descriptor, ownsHandle: true));
        time.Write(0);
        return time;
    }

    /// <summary>Sets the deadline to a CLOCK_MONOTONIC timestamp.</summary>
    public void Write(long deadline)
    {
        Span<byte> bytes = stackalloc byte[Bytes];
        BinaryPrimitives.WriteInt64LittleEndian(bytes, deadline);
        BinaryPrimitives.WriteInt64LittleEndian(bytes[sizeof(long)..], deadline);
        RandomAccess.Write(file, bytes, 0);
    }

    /// <summary>Reads the deadline as a CLOCK_MONOTONIC timestamp.</summary>
    public long Read()
    {
        Span<byte> bytes = stackalloc byte[Bytes];
        while (true)
        {
            if (RandomAccess.Read(file, bytes, 0) != Bytes) return 0;
            var deadline = BinaryPrimitives.ReadInt64LittleEndian(bytes);
            if (deadline == BinaryPrimitives.ReadInt64LittleEndian(bytes[sizeof(long)..])) return deadline;
        }
    }

    public void Dispose() => file.Dispose();
}

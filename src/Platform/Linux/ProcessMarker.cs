using System.Buffers;

namespace Membership.Linux;

/// <summary>Identifies processes by a marker variable that was put into their environment when they were started.</summary>
public static class ProcessMarker
{
    /// <summary>
    /// The interval for rechecking a process that is in execve. That takes microseconds, or milliseconds on a busy host. Retries are
    /// limited, so that an unrelated process stuck there cannot delay a stop for long.
    /// </summary>
    private static readonly TimeSpan ExecRetryInterval = TimeSpan.FromMilliseconds(1);
    private const int ExecAttemptsMax = 500;

    private const int InitialBufferBytes = 64 * 1024;   // The buffer grows for larger environments.

    /// <summary>
    /// Returns whether a process has the marker in its environment. The kernel shows an empty environment during execve, so such a process
    /// is rechecked. Otherwise a stop could be reported while the process is still running.
    /// </summary>
    public static bool HasMarker(ProcessEntry process, ReadOnlySpan<byte> marker)
    {
        for (var attempts = 1; ; attempts++)
        {
            if (ProcFileContains(process.Key.Id, "environ", marker) is { } hasMarker) return hasMarker;
            if (attempts == ExecAttemptsMax || !process.HasEnvironment) return false;
            Thread.Sleep(ExecRetryInterval);
            if (ProcessEntry.Read(process.Key.Id) is not { } now) return false;
            process = now;
        }
    }

    /// <summary>
    /// Returns whether a file in /proc/PID contains the bytes, or null if it is empty. It uses a single read, because an execve between two
    /// reads could truncate the contents.
    /// </summary>
    public static bool? ProcFileContains(int process, string file, ReadOnlySpan<byte> bytes)
    {
        try
        {
            for (var size = InitialBufferBytes; ; size *= 2)
            {
                var buffer = ArrayPool<byte>.Shared.Rent(size);
                try
                {
                    using var opened = File.OpenHandle($"/proc/{process}/{file}");
                    var count = RandomAccess.Read(opened, buffer, fileOffset: 0);
                    if (count < buffer.Length) return count == 0 ? null : buffer.AsSpan(0, count).IndexOf(bytes) >= 0;
                }
                finally
                {
                    ArrayPool<byte>.Shared.Return(buffer);
                }
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return false;   // The process has exited or belongs to another user.
        }
    }
}

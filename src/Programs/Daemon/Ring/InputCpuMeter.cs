using Membership.Links;
using Membership.Linux;

namespace Membership.Daemon.Ring;

/// <summary>
/// Measures the CPU time of each input to the node. Slow inputs matter because they delay the token and can make this node look dead to its
/// peers.
/// </summary>
/// <remarks>
/// Use only on the ring thread. Reading the thread's CPU clock requires a system call. It is therefore read at most once per
/// <see cref="Precision"/>, and again after any input that was slow according to the cheap monotonic clock. Time during which the thread
/// was not scheduled is not counted.
/// </remarks>
internal sealed class InputCpuMeter
{
    /// <summary>The resolution of the measurement. Shorter inputs are not measured.</summary>
    public static readonly TimeSpan Precision = TimeSpan.FromMilliseconds(1);

    private Instant _startedAt;
    private Instant _readAt;
    private TimeSpan _threadCpuTimeAtLastRead;   // This thread's total CPU time at the last reading.

    /// <summary>Starts measuring an input.</summary>
    public void Begin(Instant now)
    {
        _startedAt = now;
        if (now - _readAt >= Precision) ReadCpuClock(now);
    }

    /// <summary>Stops measuring and returns the input's CPU time, or null if it was below the resolution.</summary>
    public TimeSpan? End(Instant now)
    {
        var elapsed = now - _startedAt;
        if (elapsed < Precision) return null;
        var before = _threadCpuTimeAtLastRead;
        ReadCpuClock(now);
        var used = _threadCpuTimeAtLastRead - before;
        if (used > elapsed) used = elapsed;   // The baseline reading may slightly predate the start of the input.
        return used < Precision ? null : used;
    }

    private void ReadCpuClock(Instant now) => (_readAt, _threadCpuTimeAtLastRead) = (now, Libc.ThreadProcessorTime());
}

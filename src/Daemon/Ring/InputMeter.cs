using Membership.Links;

namespace Membership.Daemon.Ring;

/// <summary>Measures the CPU time of each input to the node. Slow inputs matter because they delay the token and can make this node look dead to its peers.</summary>
/// <remarks>
/// Use only on the ring thread. Reading the thread's CPU clock requires a system call. It is therefore read at most once per <see cref="Precision"/>, and again after any input that was slow according to the cheap monotonic clock. Time during which the thread was not scheduled is not counted.
/// </remarks>
internal sealed class InputMeter
{
    /// <summary>The resolution of the measurement. Shorter inputs are not measured.</summary>
    public static readonly TimeSpan Precision = TimeSpan.FromMilliseconds(1);

    private Instant _began;
    private Instant _readAt;
    private TimeSpan _processor;   // This thread's total CPU time at the last reading.

    /// <summary>Starts measuring an input.</summary>
    public void Begin(Instant now)
    {
        _began = now;
        if (now - _readAt >= Precision) Read(now);
    }

    /// <summary>Stops measuring and returns the input's CPU time, or null if it was below the resolution.</summary>
    public TimeSpan? End(Instant now)
    {
        var passed = now - _began;
        if (passed < Precision) return null;
        var before = _processor;
        Read(now);
        var used = _processor - before;
        if (used > passed) used = passed;   // The baseline reading may slightly predate the start of the input.
        return used < Precision ? null : used;
    }

    private void Read(Instant now) => (_readAt, _processor) = (now, Libc.ThreadProcessorTime());
}

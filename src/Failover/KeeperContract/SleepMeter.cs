using System.Diagnostics;
using System.Runtime.InteropServices;

namespace Membership.KeeperContract;

/// <summary>Measures how long the host has been suspended. CLOCK_MONOTONIC omits that time, but the other nodes count it.</summary>
/// <remarks>Thread-safe.</remarks>
/// <param name="readBootTime">Returns CLOCK_BOOTTIME in nanoseconds.</param>
public sealed partial class SleepMeter(Func<long> readBootTime)
{
    private const int ClockBootTime = 7;

    /// <summary>The two clocks are read one after the other, so their difference varies by about this many nanoseconds.</summary>
    private const long Tolerance = 1_000_000;

    private long _totalNs;

    public SleepMeter()
        : this(static () => BootTimeNs)
    {
    }

    /// <summary>CLOCK_BOOTTIME in nanoseconds. It keeps running while the host is suspended.</summary>
    public static long BootTimeNs => GetTime(ClockBootTime, out var time) == 0
        ? (time.Seconds * 1_000_000_000) + time.Nanoseconds
        : throw new PlatformNotSupportedException("CLOCK_BOOTTIME cannot be read");

    /// <summary>The nanoseconds of suspension since the boot, as of the last <see cref="Read"/>. The value never decreases.</summary>
    public long TotalNs => Volatile.Read(ref _totalNs);

    /// <summary>Returns the time on CLOCK_MONOTONIC and the time of suspension, in nanoseconds.</summary>
    public (long MonotonicNs, long SleptNs) Read()
    {
        // In this order, a delay between the readings can only make the difference too small.
        var (known, bootTime, monotonic) = (TotalNs, readBootTime(), Stopwatch.GetTimestamp());
        if (bootTime - monotonic > known + Tolerance) Interlocked.CompareExchange(ref _totalNs, bootTime - monotonic, known);
        return (monotonic, TotalNs);
    }

    [LibraryImport("libc", EntryPoint = "clock_gettime")]
    [SuppressGCTransition]
    private static partial int GetTime(int clock, out TimeSpec time);

    private readonly record struct TimeSpec(long Seconds, long Nanoseconds);
}

using System.Diagnostics;
using Membership.KeeperContract;
using Membership.Links;

namespace Membership.Daemon.Infrastructure;

/// <summary>
/// The only clock that the ring uses, measured from the creation of the ring host. It is CLOCK_MONOTONIC plus the time for which the host
/// was suspended, so that leases expire during a suspension.
/// </summary>
/// <remarks><see cref="Stopwatch.GetTimestamp"/> is CLOCK_MONOTONIC in nanoseconds on Linux; the constructor checks the unit.</remarks>
internal sealed class MonotonicClock
{
    private readonly SleepMeter _sleep;
    private readonly long _origin;

    /// <summary>Creates a clock that starts at zero.</summary>
    /// <exception cref="PlatformNotSupportedException">The runtime's timestamps are not nanoseconds.</exception>
    public MonotonicClock(SleepMeter? sleep = null)
    {
        if (Stopwatch.Frequency != 1_000_000_000)
            throw new PlatformNotSupportedException($"timestamps tick at {Stopwatch.Frequency} Hz, not in nanoseconds");
        _sleep = sleep ?? new SleepMeter();
        _origin = ReadSinceBoot();
    }

    /// <summary>The current instant. May be read on any thread.</summary>
    public Instant Now => new(ReadSinceBoot() - _origin);

    /// <summary>
    /// Converts an instant to CLOCK_MONOTONIC nanoseconds, keeping its distance from the present. Event streams report this value as
    /// <c>t_ns</c>; it is comparable between daemons on the same host.
    /// </summary>
    public long ToMonotonicNanoseconds(Instant instant) => instant.Nanoseconds + _origin - _sleep.TotalNs;

    /// <summary>Converts CLOCK_MONOTONIC nanoseconds to an instant, which is negative for a time before this clock was created.</summary>
    public Instant ToInstant(long nanoseconds) => new(nanoseconds + _sleep.TotalNs - _origin);

    private long ReadSinceBoot()
    {
        var (monotonic, slept) = _sleep.Read();
        return monotonic + slept;
    }
}

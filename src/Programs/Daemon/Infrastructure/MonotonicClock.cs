using System.Diagnostics;
using Membership.Links;

namespace Membership.Daemon.Infrastructure;

/// <summary>The only clock that the ring uses: CLOCK_MONOTONIC, measured from the creation of the ring host.</summary>
/// <remarks><see cref="Stopwatch.GetTimestamp"/> is CLOCK_MONOTONIC in nanoseconds on Linux; the constructor checks the unit.</remarks>
internal sealed class MonotonicClock
{
    private readonly long _origin;

    /// <summary>Creates a clock that starts at zero.</summary>
    /// <exception cref="PlatformNotSupportedException">The runtime's timestamps are not nanoseconds.</exception>
    public MonotonicClock()
    {
        if (Stopwatch.Frequency != 1_000_000_000)
            throw new PlatformNotSupportedException($"timestamps tick at {Stopwatch.Frequency} Hz, not in nanoseconds");
        _origin = Stopwatch.GetTimestamp();
    }

    /// <summary>The current instant. May be read on any thread.</summary>
    public Instant Now => new(Stopwatch.GetTimestamp() - _origin);

    /// <summary>
    /// Converts an instant to CLOCK_MONOTONIC nanoseconds. Event streams report this value as <c>t_ns</c>; it is comparable between daemons
    /// on the same host.
    /// </summary>
    public long ToMonotonicNanoseconds(Instant instant) => instant.Nanoseconds + _origin;

    /// <summary>Converts CLOCK_MONOTONIC nanoseconds to an instant, which is negative for a time before this clock was created.</summary>
    public Instant ToInstant(long nanoseconds) => new(nanoseconds - _origin);
}

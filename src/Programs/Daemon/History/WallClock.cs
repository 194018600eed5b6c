using Membership.Links;

namespace Membership.Daemon.History;

/// <summary>Converts between the timeline's monotonic clock and the wall clock, by one reading of both.</summary>
internal readonly record struct WallClock(Instant Now, DateTimeOffset Time)
{
    /// <summary>Keeps a stored time that is far off within the range of an <see cref="Instant"/>.</summary>
    private const long DistanceTicksMax = 100 * 365 * TimeSpan.TicksPerDay;

    public DateTimeOffset ToTime(Instant instant) => Time + (instant - Now);

    public Instant ToInstant(DateTimeOffset time) =>
        Now + TimeSpan.FromTicks(Math.Clamp((time - Time).Ticks, -DistanceTicksMax, DistanceTicksMax));
}

using Membership.Quorum;

namespace Membership.Witness;

/// <summary>Converts durations between two clocks whose rates may differ by the maximum allowed drift.</summary>
public static class ClockDrift
{
    private const double MaxRateRatio = 1 + (1.0 / QuorumOptions.ClockDriftDivisor);

    /// <summary>Returns how long to wait on this clock to be sure that <paramref name="span"/> has elapsed on every other clock.</summary>
    public static TimeSpan AddMargin(TimeSpan span) => span * MaxRateRatio;

    /// <summary>
    /// Returns the longest duration on this clock that is sure to end before <paramref name="span"/> has elapsed on another clock.
    /// </summary>
    public static TimeSpan RemoveMargin(TimeSpan span) => span / MaxRateRatio;
}

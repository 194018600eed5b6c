namespace Membership.Virtual;

/// <summary>Counters of fencing activity in one run.</summary>
/// <param name="FencedHostCount">How many times fence devices powered a host off.</param>
/// <param name="WatchdogResetCount">How many times a watchdog reset a host.</param>
/// <param name="HungStopCount">How many resource stops hung.</param>
public readonly record struct FencingStatistics(int FencedHostCount, int WatchdogResetCount, int HungStopCount)
{
    public FencingStatistics Plus(FencingStatistics other) =>
        new(FencedHostCount + other.FencedHostCount, WatchdogResetCount + other.WatchdogResetCount, HungStopCount + other.HungStopCount);
}

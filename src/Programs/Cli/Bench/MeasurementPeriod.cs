namespace Membership.Cli.Bench;

/// <summary>The measurement period of a benchmark, on the host's monotonic clock.</summary>
internal sealed class MeasurementPeriod(TimeProvider clock)
{
    private long _fromNs = long.MaxValue;
    private long _untilNs;

    /// <summary>Schedules the period to start <paramref name="after"/> from now and to last for <paramref name="length"/>.</summary>
    public void Schedule(TimeSpan after, TimeSpan length)
    {
        var fromNs = clock.GetTimestamp() + (long)after.TotalNanoseconds;
        Volatile.Write(ref _untilNs, fromNs + (long)length.TotalNanoseconds);
        Volatile.Write(ref _fromNs, fromNs);
    }

    /// <summary>Returns true if the timestamp, in nanoseconds, is within the measurement period.</summary>
    public bool Contains(long ns) => ns >= Volatile.Read(ref _fromNs) && ns < Volatile.Read(ref _untilNs);

    /// <summary>The length of the measurement period, in seconds.</summary>
    public double Seconds => (_untilNs - _fromNs) / 1e9;

    /// <summary>Waits until <paramref name="margin"/> before the measurement period starts.</summary>
    public Task WaitUntilBeforeStartAsync(TimeSpan margin, CancellationToken cancellationToken) =>
        WaitUntilAsync(_fromNs - (long)margin.TotalNanoseconds, cancellationToken);

    /// <summary>Waits until <paramref name="margin"/> after the measurement period ends.</summary>
    public Task WaitUntilAfterEndAsync(TimeSpan margin, CancellationToken cancellationToken) =>
        WaitUntilAsync(_untilNs + (long)margin.TotalNanoseconds, cancellationToken);

    // Timers use a coarser clock and can fire early, so check the time in a loop.
    private async Task WaitUntilAsync(long ns, CancellationToken cancellationToken)
    {
        while (ns - clock.GetTimestamp() is > 0 and var leftNs)
            await Task.Delay(TimeSpan.FromMilliseconds(Math.Ceiling(leftNs / 1e6)), clock, cancellationToken);
    }
}

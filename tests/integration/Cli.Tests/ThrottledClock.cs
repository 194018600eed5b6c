using System.Diagnostics;

namespace Membership.Cli.Tests;

/// <summary>
/// A real clock that advances by at most <paramref name="step"/> between two messages, so that a measurement period contains messages even
/// on a busy host. Timers are not affected.
/// </summary>
internal sealed class ThrottledClock(TimeSpan step) : TimeProvider
{
    private readonly Lock _gate = new();
    private long _stepNs = (long)step.TotalNanoseconds;
    private long _lastMessageNs;
    private long _lastMessageRealTimeNs = Stopwatch.GetTimestamp();

    public override long GetTimestamp()
    {
        lock (_gate) return _lastMessageNs + Math.Min(_stepNs, Stopwatch.GetTimestamp() - _lastMessageRealTimeNs);
    }

    /// <summary>Records that a message was ordered, which lets the clock advance by another step.</summary>
    public void RecordMessage()
    {
        lock (_gate) (_lastMessageNs, _lastMessageRealTimeNs) = (GetTimestamp(), Stopwatch.GetTimestamp());
    }

    /// <summary>Removes the limit, so that the clock advances without waiting for further messages.</summary>
    public void StopThrottling()
    {
        lock (_gate) _stepNs = long.MaxValue;
    }
}

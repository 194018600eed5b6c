using System.Diagnostics;

namespace Membership.Cli.Tests;

/// <summary>The machine's clock, except that at most <paramref name="step"/> passes between two messages: a measured time holds messages however busy the machine is. Timers run as ever.</summary>
internal sealed class BrakedClock(TimeSpan step) : TimeProvider
{
    private readonly Lock _gate = new();
    private long _stepNs = (long)step.TotalNanoseconds;
    private long _lastMessageNs;
    private long _lastMessageOnMachineNs = Stopwatch.GetTimestamp();

    public override long GetTimestamp()
    {
        lock (_gate) return _lastMessageNs + Math.Min(_stepNs, Stopwatch.GetTimestamp() - _lastMessageOnMachineNs);
    }

    /// <summary>A message was ordered.</summary>
    public void Step()
    {
        lock (_gate) (_lastMessageNs, _lastMessageOnMachineNs) = (GetTimestamp(), Stopwatch.GetTimestamp());
    }

    /// <summary>No more messages are waited for.</summary>
    public void Release()
    {
        lock (_gate) _stepNs = long.MaxValue;
    }
}

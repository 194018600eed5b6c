using Membership.Daemon.Infrastructure;
using Membership.Daemon.Ring;
using Membership.Linux;

namespace Membership.Daemon.Tests.Ring;

/// <summary>Tests the measurement of the CPU time that the ring thread spends on a single input.</summary>
public sealed class InputCpuMeterTests
{
    private readonly MonotonicClock _clock = new();
    private readonly InputCpuMeter _meter = new();

    [Fact]
    public void Cpu_bound_input_is_measured_but_one_that_sleeps_as_long_is_not()
    {
        _meter.Begin(_clock.Now);
        BurnCpu(TimeSpan.FromMilliseconds(20));
        var worked = _meter.End(_clock.Now);

        _meter.Begin(_clock.Now);
        Thread.Sleep(TimeSpan.FromMilliseconds(20));
        var waited = _meter.End(_clock.Now);

        // Not null, because the input was slow enough to be measured.
        Assert.InRange(worked!.Value, TimeSpan.FromMilliseconds(20), TimeSpan.FromSeconds(5));
        Assert.Null(waited);
    }

    /// <summary>Spins until this thread has used the given CPU time, regardless of other load on the host.</summary>
    internal static void BurnCpu(TimeSpan cpuTime)
    {
        var until = Libc.ThreadProcessorTime() + cpuTime;
        while (Libc.ThreadProcessorTime() < until) continue;
    }
}

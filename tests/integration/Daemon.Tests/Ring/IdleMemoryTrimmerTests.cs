using Membership.Daemon.Ring;

namespace Membership.Daemon.Tests.Ring;

/// <summary>Tests the guard that keeps a full garbage collection from stalling the ring on a busy host.</summary>
public sealed class IdleMemoryTrimmerTests
{
    [Theory]
    [InlineData("0.01 0.02 0.00 1/250 4242\n", true)]
    [InlineData("9.00 5.00 2.00 4/250 4242\n", true)]
    [InlineData("0.01 0.02 0.00 5/250 4242\n", false)]
    [InlineData("0.01 0.02 0.00", false)]
    [InlineData("", false)]
    public void Host_is_idle_only_if_it_is_known_that_no_program_waits_for_a_processor(string loadAverage, bool expected) =>
        Assert.Equal(expected, IdleMemoryTrimmer.IsHostIdle(loadAverage, processors: 2));
}

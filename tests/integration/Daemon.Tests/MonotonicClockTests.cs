using Membership.Daemon.Infrastructure;
using Membership.KeeperContract;

namespace Membership.Daemon.Tests;

public sealed class MonotonicClockTests
{
    [Fact]
    public void Suspension_of_the_host_counts_for_the_ring_and_puts_earlier_deadlines_into_the_past()
    {
        var slept = TimeSpan.FromHours(5);
        var clock = new MonotonicClock(new SleepMeter(() => LeasePage.MonotonicNowNs + (long)slept.TotalNanoseconds));
        var leaseEnd = clock.Now + TimeSpan.FromHours(1);

        slept += TimeSpan.FromHours(2);

        Assert.True(clock.Now > leaseEnd);
        Assert.True(clock.ToMonotonicNanoseconds(leaseEnd) < LeasePage.MonotonicNowNs);
        var (before, now, after) = (LeasePage.MonotonicNowNs, clock.ToMonotonicNanoseconds(clock.Now), LeasePage.MonotonicNowNs);
        Assert.InRange(now, before, after);
    }
}

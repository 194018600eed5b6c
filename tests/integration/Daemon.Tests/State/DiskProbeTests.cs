using Membership.Daemon.State;
using Membership.Tests;

namespace Membership.Daemon.Tests.State;

/// <summary>Tests when the state disk counts as hung.</summary>
public sealed class DiskProbeTests
{
    [Fact]
    public async Task Disk_is_hung_from_a_late_write_until_a_prompt_one()
    {
        var (time, write) = (new ControlledClock(), new TaskCompletionSource());
        var probe = new DiskProbe(() => write.Task, time);

        Assert.False(await PollAfterAsync(DiskProbe.Limit));
        Assert.False(await PollAfterAsync(DiskProbe.Limit / 2));
        Assert.True(await PollAfterAsync(DiskProbe.Limit / 2));

        write.SetResult();
        Assert.True(await PollAfterAsync(TimeSpan.Zero));
        Assert.True(await PollAfterAsync(TimeSpan.Zero));
        Assert.False(await PollAfterAsync(TimeSpan.Zero));

        async Task<bool> PollAfterAsync(TimeSpan delay)
        {
            time.Advance(delay);
            await probe.PollAsync();
            return probe.IsHung;
        }
    }
}

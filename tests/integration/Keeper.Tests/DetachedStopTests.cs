using Membership.Keeper.Hooks;
using Microsoft.Extensions.Time.Testing;

namespace Membership.Keeper.Tests;

/// <summary>Tests the limit of the wait for a hook's own <c>stopped</c> command.</summary>
public class DetachedStopTests
{
    [Fact]
    public async Task Command_that_never_exits_delays_only_its_own_hook_and_only_once()
    {
        var time = new FakeTimeProvider();
        var stops = new DetachedStops(time);
        stops.Add("web", new TaskCompletionSource().Task);

        var wait = stops.WaitAsync("web", CancellationToken.None);
        Assert.True(await stops.WaitAsync("mail", CancellationToken.None));
        Assert.False(wait.IsCompleted);
        time.Advance(DetachedStops.WaitMax);

        Assert.False(await wait);
        Assert.False(await stops.WaitAsync("web", CancellationToken.None));
    }
}

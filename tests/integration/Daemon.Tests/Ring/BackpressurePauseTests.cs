using Membership.Daemon.Ring;
using Membership.Links;
using Membership.Totem;

namespace Membership.Daemon.Tests.Ring;

/// <summary>
/// Tests that the ring thread's longest backpressure pause is too short to cause a token timeout or a link timeout, whatever the client
/// load.
/// </summary>
public sealed class BackpressurePauseTests
{
    [Theory]
    [InlineData(3, 1000, 600, 20.0)]
    [InlineData(64, 1000, 600, 3.906)]
    [InlineData(3, 50, 30, 1.875)]
    [InlineData(2, 10000, 6000, 20.0)]
    public void Longest_pause_stays_within_a_quarter_of_the_token_and_link_down_timeouts(
        int nodes, int tokenMs, int linkDownMs, double expectedMs)
    {
        var timing = new TotemOptions
        {
            Nodes = new NodeTable([.. Enumerable.Range(1, nodes).Select(id => new NodeId((ushort)id))]),
            Self = new NodeId(1),
            TokenTimeout = TimeSpan.FromMilliseconds(tokenMs),
            LinkDownTimeout = TimeSpan.FromMilliseconds(linkDownMs),
        };

        var longest = RingLoop.ComputeMaxBackpressurePause(timing);

        Assert.Equal(expectedMs, longest.TotalMilliseconds, 3);   // a TimeSpan has ticks of 100 ns
        Assert.InRange(longest * nodes, TimeSpan.Zero, timing.TokenTimeout / 4);
        Assert.InRange(longest, TimeSpan.Zero, timing.LinkDownTimeout / 4);
    }
}

using Membership.Links;
using Xunit;

namespace Membership.Totem.Tests;

/// <summary>
/// Tests ring confirmation: the latest time at which all members are known to have been in the ring. Leases count from that time.
/// </summary>
public sealed class ConfirmationTests
{
    private static readonly TimeSpan TokenHoldTime = TimeSpan.FromMilliseconds(200);

    [Fact]
    public void Slow_token_confirms_the_ring_as_of_when_it_was_forwarded_not_when_it_returned()
    {
        var ring = OrderingTests.CreateFormedRing(3);
        var hop = TimeSpan.FromMilliseconds(100);
        ring.HopLatency = hop;
        ring.RunFor(TimeSpan.FromSeconds(1));
        var before = ring[1].LastRingConfirmation!.Value;

        Assert.True(ring.RunUntil(() => ring[1].LastRingConfirmation != before, TimeSpan.FromSeconds(1)));

        Assert.True(
            ring.Now - ring[1].LastRingConfirmation!.Value.Since >= hop * 3,
            $"confirmed as of {ring[1].LastRingConfirmation!.Value.Since}, current time {ring.Now}");
        Assert.Equal(ring[1].Core.View!.Id.Ring, ring[1].LastRingConfirmation!.Value.Ring);
    }

    [Fact]
    public void Idle_ring_confirmation_is_at_most_about_two_token_hold_times_old_on_every_node()
    {
        var ring = OrderingTests.CreateFormedRing(4);
        ring.RunFor(TimeSpan.FromSeconds(1));

        for (var i = 0; i < 3000; i++)
        {
            ring.RunFor(TimeSpan.FromMilliseconds(1));
            Assert.All(ring.Nodes, node => Assert.True(ring.Now - node.LastRingConfirmation!.Value.Since < TokenHoldTime * 2.2));
        }
    }

    [Fact]
    public void Confirmation_does_not_advance_while_the_token_is_lost()
    {
        var ring = OrderingTests.CreateFormedRing(3);
        ring.RunFor(TimeSpan.FromSeconds(1));
        ring.ShouldDrop = (from, _, _) => from == 2;
        ring.RunFor(TokenHoldTime * 1.5);
        var last = ring[1].LastRingConfirmation;

        ring.RunFor(TimeSpan.FromMilliseconds(500));

        Assert.Equal(last, ring[1].LastRingConfirmation);
    }

    /// <summary>Another member may have installed that ring and renewed its lease by those tokens (I41).</summary>
    [Fact]
    public void Last_token_before_a_ring_may_belong_to_a_ring_that_this_node_never_installed()
    {
        var ring = OrderingTests.CreateFormedRing(4);
        var (core, viewCount) = (ring[2].Core, ring[2].Views.Count);
        Instant? handledAt = null;
        ring.ShouldDrop = (from, _, packet) =>
        {
            var isFirstRecovery = core.State == TotemState.Recovery && CountRecoveries() == 1;
            if (from != 2 || packet[0] != (byte)PacketKind.Token || !isFirstRecovery) return false;
            handledAt ??= ring.Now;
            return true;
        };
        ring[2].LogEvents.Clear();

        ring.Crash(4);
        Assert.True(ring.RunUntil(() => ring[2].Views.Count > viewCount, TimeSpan.FromSeconds(5)));

        Assert.Equal(2, CountRecoveries());
        Assert.Equal(handledAt, core.GetLastTokenTimeBeforeRing(core.View!.Id.Ring));

        int CountRecoveries() => ring[2].LogEvents.OfType<TotemLogEvent.Recovering>().Count();
    }

    [Fact]
    public void Single_node_keeps_confirming_its_own_ring()
    {
        var ring = new TestRing(1);
        ring.StartAll();
        ring.RunFor(TimeSpan.FromSeconds(5));

        Assert.True(ring.Now - ring[1].LastRingConfirmation!.Value.Since <= TokenHoldTime);
        Assert.Equal(ring[1].Core.View!.Id.Ring, ring[1].LastRingConfirmation!.Value.Ring);
    }
}

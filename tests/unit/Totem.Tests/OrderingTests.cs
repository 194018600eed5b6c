using Xunit;

namespace Membership.Totem.Tests;

public sealed class OrderingTests
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    [Fact]
    public void Five_nodes_form_one_ring_when_they_start_together()
    {
        var ring = new TestRing(5);
        ring.StartAll();

        Assert.True(ring.RunUntil(() => ring.Nodes.All(node => node.Core.View?.Members.Count == 5), Second));

        Assert.Single(ring.Nodes.Select(node => node.Core.View!.Id).Distinct());
        Assert.All(ring.Nodes, node => Assert.Single(node.Views));
    }

    [Fact]
    public void All_nodes_deliver_messages_in_the_same_total_order()
    {
        var ring = CreateFormedRing(3);
        for (var i = 0; i < 200; i++)
        {
            foreach (var node in ring.Nodes) node.Submit($"{node.Position}-{i}", i % 3 == 0 ? DeliveryLevel.Safe : DeliveryLevel.Agreed);
            ring.RunFor(TimeSpan.FromMicroseconds(150));
        }

        ring.RunFor(Second);

        Assert.Equal(600, ring[1].DeliveredMessages.Count);
        Assert.Single(ring.Nodes.Select(node => node.DeliveredTexts).Distinct());
    }

    [Fact]
    public void Lost_frames_and_tokens_are_retransmitted()
    {
        var random = new Random(1);
        var ring = CreateFormedRing(4);
        ring.ShouldDrop = (_, _, _) => random.NextDouble() < 0.2;
        for (var i = 0; i < 300; i++)
        {
            foreach (var node in ring.Nodes) node.Submit($"{node.Position}-{i}");
            ring.RunFor(TimeSpan.FromMilliseconds(1));
        }

        ring.RunFor(Second * 3);

        Assert.Equal(1200, ring[1].DeliveredMessages.Count);
        Assert.Single(ring.Nodes.Select(node => node.DeliveredTexts).Distinct());
        Assert.All(ring.Nodes, node => Assert.Single(node.Views));
    }

    [Fact]
    public void Large_message_is_delivered_intact_before_a_later_small_one()
    {
        var ring = CreateFormedRing(3);
        var large = new byte[2_000_000];
        new Random(2).NextBytes(large);
        ring[2].Submit(large);
        ring[2].Submit("after");
        ring.RunFor(Second);

        Assert.All(ring.Nodes, node => Assert.Equal([2_000_000, 5], node.DeliveredMessages.Select(m => m.Length)));
        Assert.Single(ring.Nodes.Select(node => node.DeliveredTexts).Distinct());
    }

    /// <summary>Covers the race in which a request for the idle token reaches the next holder just before the token does.</summary>
    [Fact]
    public void Message_is_delivered_within_a_few_token_rotations_regardless_of_submit_time()
    {
        var ring = CreateFormedRing(3);
        var hop = ring.HopLatency;
        for (var after = TimeSpan.Zero; after < hop * 30; after += hop / 4)
        {
            ring[1].Submit("before");
            ring.RunFor(after);
            var (before, since) = (ring[2].DeliveredMessages.Count, ring.Now);
            ring[2].Submit("waits");
            while (!ring[2].DeliveredMessages.Skip(before).Any(static message => message.Text == "waits")) ring.RunFor(hop / 4);

            Assert.True(ring.Now - since < hop * 12, $"a message submitted {after} after another node's message took {ring.Now - since}");
            ring.RunFor(Second);
        }
    }

    [Fact]
    public void An_idle_ring_holds_its_token()
    {
        var ring = CreateFormedRing(5);
        ring.RunFor(Second);
        var before = ring.Nodes.Sum(node => node.Core.Counters.TokensReceived);

        ring.RunFor(Second * 10);

        Assert.InRange(ring.Nodes.Sum(node => node.Core.Counters.TokensReceived) - before, 5 * 30, 5 * 60);
        Assert.Equal(0, ring.Nodes.Sum(node => node.Core.Counters.TokensDropped));
    }

    [Fact]
    public void Message_on_an_idle_ring_does_not_wait_for_the_token_hold_to_expire()
    {
        var ring = CreateFormedRing(5);
        ring.RunFor(Second);
        ring[4].Submit("now");

        ring.RunFor(TimeSpan.FromMilliseconds(2));

        Assert.All(ring.Nodes, node => Assert.Equal("now", node.DeliveredTexts));
    }

    [Fact]
    public void Message_on_an_idle_ring_is_delivered_promptly_after_a_token_loss()
    {
        var ring = CreateFormedRing(5);
        ring.RunFor(Second);
        var lost = false;
        ring.ShouldDrop = (from, _, packet) => !lost && (lost = from == 3 && packet[0] == (byte)PacketKind.Token);
        Assert.True(ring.RunUntil(() => lost, Second));
        ring[4].Submit("now");

        ring.RunFor(TimeSpan.FromMilliseconds(40));

        Assert.All(ring.Nodes, node => Assert.Equal("now", node.DeliveredTexts));
    }

    internal static TestRing CreateFormedRing(int nodes, Func<TotemOptions, TotemOptions>? configure = null)
    {
        var ring = new TestRing(nodes, configure);
        ring.StartAll();
        Assert.True(ring.RunUntil(() => ring.Nodes.All(node => node.Core.View?.Members.Count == nodes), Second * 2));
        ring.RunFor(TimeSpan.FromMilliseconds(50));
        return ring;
    }
}

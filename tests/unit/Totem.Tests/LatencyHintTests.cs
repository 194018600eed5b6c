using Xunit;

namespace Membership.Totem.Tests;

/// <summary>
/// Tests how a message's latency hint affects when the token moves on after a safe message. Times are measured in network hops.
/// </summary>
public sealed class LatencyHintTests
{
    private const int NodeCount = 3;
    private static readonly TimeSpan HopLatency = TimeSpan.FromMicroseconds(20);
    private static readonly TimeSpan LingerMax = TimeSpan.FromMilliseconds(3);

    private readonly TestRing _ring = new(NodeCount) { HopLatency = HopLatency };
    private int _tokenCount;

    /// <summary>Sets up a ring in which node 1 has just delivered a safe message that only node 1 was waiting for.</summary>
    public LatencyHintTests()
    {
        _ring.StartAll();
        _ring.RunFor(TimeSpan.FromSeconds(1));
        Send(1, "first", LatencyHint.SenderWaits);
        HopsUntil("first", _ring[1]);
        _ring.ShouldDrop = (_, _, packet) =>
        {
            _tokenCount += packet[0] == (byte)PacketKind.Token ? 1 : 0;
            return false;
        };
    }

    [Fact]
    public void Single_sender_delivers_each_safe_message_after_exactly_one_token_rotation()
    {
        for (var i = 0; i < 100; i++)
        {
            _ring.RunFor(HopLatency);
            Send(1, $"back {i}", LatencyHint.NoMemberWaits);
            _ring.RunFor(HopLatency);
            Send(1, $"take {i}", LatencyHint.SenderWaits);
            Assert.Equal(NodeCount, HopsUntil($"take {i}", _ring[1]));
        }

        Assert.Equal(100 * NodeCount, _tokenCount);
    }

    [Theory]
    [InlineData(LatencyHint.SenderWaits)]
    [InlineData(LatencyHint.NoMemberWaits)]
    public void Message_that_no_other_node_waits_for_reaches_all_nodes_without_further_traffic(LatencyHint latencyHint)
    {
        Send(1, "last", latencyHint);

        Assert.True(HopsUntil("last", [.. _ring.Nodes]) <= LingerMax / HopLatency);
    }

    [Theory]
    [InlineData(DeliveryLevel.Safe, (2 * NodeCount) - 1)]
    [InlineData(DeliveryLevel.Agreed, NodeCount - 1)]
    public void Message_that_any_member_waits_for_is_not_delayed_by_a_lingering_token(DeliveryLevel level, int hops)
    {
        _ring[1].Submit("awaited", level);

        Assert.Equal(hops, HopsUntil("awaited", [.. _ring.Nodes]));
    }

    [Fact]
    public void Message_that_any_member_waits_for_is_not_delayed_by_its_senders_next_message()
    {
        _ring[1].Core.Submit("awaited"u8, DeliveryLevel.Safe, 0);
        Send(1, "own", LatencyHint.SenderWaits);

        Assert.Equal((2 * NodeCount) - 1, HopsUntil("awaited", [.. _ring.Nodes]));
    }

    [Fact]
    public void Token_does_not_linger_while_another_nodes_safe_message_is_in_flight()
    {
        Send(1, "own", LatencyHint.SenderWaits);
        Send(3, "other", LatencyHint.AnyMemberWaits);
        _ring.RunFor(HopLatency);
        Send(1, "next", LatencyHint.SenderWaits);

        Assert.Equal(2 * NodeCount, HopsUntil("other", [.. _ring.Nodes]));
    }

    [Fact]
    public void Deferred_message_is_ordered_before_that_of_a_node_requesting_the_token()
    {
        _ring.RunFor(TimeSpan.FromMicroseconds(400));
        Send(1, "back", LatencyHint.NoMemberWaits);
        Send(2, "take", LatencyHint.AnyMemberWaits);
        HopsUntil("take", _ring[2]);

        Assert.Equal("first back take", _ring[2].DeliveredTexts);
    }

    private void Send(int node, string text, LatencyHint latencyHint) => _ring[node].Submit(text, DeliveryLevel.Safe, latencyHint);

    private int HopsUntil(string text, params TestNode[] nodes)
    {
        var hops = 0;
        for (; !nodes.All(node => node.DeliveredMessages.Exists(message => message.Text == text)); hops++)
        {
            Assert.True(hops < 1000, $"'{text}' was not delivered within 1000 hops");
            _ring.RunFor(HopLatency);
        }

        return hops;
    }
}

using Xunit;

namespace Membership.Totem.Tests;

/// <summary>Tests the token hold of a sole sender whose next message is always ready before the token returns.</summary>
public sealed class SoleSenderTests
{
    private const int NodeCount = 3;
    private const int HopsPerLinger = 150;
    private const int HopsBeforeTokenRequest = 15;
    private static readonly TimeSpan HopLatency = TimeSpan.FromMicroseconds(20);

    private readonly TestRing _ring = new(NodeCount) { HopLatency = HopLatency };

    public SoleSenderTests()
    {
        _ring.StartAll();
        _ring.RunFor(TimeSpan.FromSeconds(1));
        SendOneMessagePerHop(20 * HopsPerLinger);
    }

    [Fact]
    public void Token_rotates_about_twice_per_linger_period()
    {
        var before = _ring[2].Core.Counters.TokensReceived;

        SendOneMessagePerHop(10 * HopsPerLinger);

        Assert.InRange(_ring[2].Core.Counters.TokensReceived - before, 18, 20);
    }

    [Theory]
    [InlineData(2, DeliveryLevel.Agreed, 1)]
    [InlineData(3, DeliveryLevel.Agreed, 1)]
    [InlineData(1, DeliveryLevel.Safe, 3)]
    [InlineData(2, DeliveryLevel.Safe, 3)]
    [InlineData(3, DeliveryLevel.Safe, 3)]
    public void Other_senders_and_safe_messages_do_not_wait_for_the_linger_period(int sender, DeliveryLevel level, int rotations)
    {
        for (var phase = 0; phase < HopsPerLinger + (3 * NodeCount); phase++)
        {
            SendOneMessagePerHop(phase);
            foreach (var node in _ring.Nodes) node.DeliveredMessages.Clear();

            _ring[sender].Submit("other", level);
            SendOneMessagePerHop(HopsBeforeTokenRequest + 1 + (rotations * NodeCount));

            Assert.All(_ring.Nodes, node => Assert.Contains(node.DeliveredMessages, message => message.Text == "other"));
        }
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void Members_that_answer_each_other_do_not_wait_for_a_lingering_token(int sendsPerTurn)
    {
        _ring.RunFor(TimeSpan.FromSeconds(1));
        for (var send = 0; send < 24; send++)
        {
            var text = $"answer {send}";

            _ring[2 + (send / sendsPerTurn % 2)].Submit(text);
            _ring.RunFor(HopLatency * (2 * NodeCount));

            Assert.All(_ring.Nodes, node => Assert.Contains(node.DeliveredMessages, message => message.Text == text));
        }
    }

    [Fact]
    public void Lost_frame_is_retransmitted_after_at_most_one_linger_period()
    {
        _ring.ShouldDrop = (_, _, packet) => packet[0] != (byte)PacketKind.Token;
        _ring[1].Submit("lost");
        SendOneMessagePerHop(NodeCount);
        _ring.ShouldDrop = (_, _, _) => false;

        SendOneMessagePerHop(HopsPerLinger + (2 * NodeCount));

        Assert.All(_ring.Nodes, node => Assert.Contains(node.DeliveredMessages, message => message.Text == "lost"));
        Assert.True(_ring[1].Core.Counters.FramesResent > 0);
    }

    private void SendOneMessagePerHop(int hops)
    {
        for (var hop = 0; hop < hops; hop++)
        {
            _ring[1].Submit("next");
            _ring.RunFor(HopLatency);
        }
    }
}

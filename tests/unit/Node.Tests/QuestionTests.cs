using Membership.Totem;
using Xunit;

namespace Membership.Node.Tests;

/// <summary>Tests how the token waits for the answers to a group message. A datagram takes 50 µs.</summary>
public sealed class QuestionTests
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    private TestCluster _cluster = null!;   // Each test calls Form first.
    private uint[] _slots = [];

    [Fact]
    public void One_rotation_collects_all_answers()
    {
        Form(nodes: 3);
        var tokens = CountTokens();

        _cluster[1].Ask(_slots[0], "question"u8);
        Run(microseconds: 250);
        _cluster[2].Send(_slots[1], "second"u8);
        _cluster[3].Send(_slots[2], "third"u8);
        Run(microseconds: 110);

        Assert.Equal(("chat: 3.1 says third", tokens + 3), (_cluster[1].GroupLog[^1], CountTokens()));
        _cluster.RunFor(Second);
        Assert.All(_cluster.Nodes, static node => Assert.Equal(4, node.GroupMessageCount));
    }

    [Fact]
    public void Members_that_never_answer_share_one_wait()
    {
        Form(nodes: 6);

        _cluster[1].Ask(_slots[0], "question"u8);

        Assert.Equal((6 * 50) + 300, MeasureRotation());
    }

    [Fact]
    public void Token_does_not_wait_on_a_node_without_a_member()
    {
        Form(nodes: 3, nodeWithoutMember: 2);
        var before = _cluster[3].Core.RingCounters.TokensReceived;

        _cluster[1].Ask(_slots[0], "question"u8);
        Run(microseconds: (2 * 50) + 10);

        Assert.Equal(before + 1, _cluster[3].Core.RingCounters.TokensReceived);
    }

    [Fact]
    public void Token_does_not_wait_while_a_safe_message_needs_it()
    {
        Form(nodes: 3);

        _cluster[1].Ask(_slots[0], "question"u8);
        Run(microseconds: 100);
        _cluster[2].Send(_slots[1], "safe"u8, DeliveryLevel.Safe);
        Run(microseconds: (5 * 50) + 10);

        Assert.All(_cluster.Nodes, static node => Assert.Equal("chat: 2.1 says safe", node.GroupLog[^1]));
    }

    [Fact]
    public void Crash_of_the_node_that_waits_loses_no_question()
    {
        Form(nodes: 3);

        _cluster[1].Ask(_slots[0], "question"u8);
        Run(microseconds: 100);
        _cluster[2].IsUp = false;
        _cluster[3].Send(_slots[2], "third"u8);
        _cluster.RunFor(10 * Second);

        Assert.Contains("chat: 1.1 says question", _cluster[3].GroupLog);
        Assert.Contains("chat: 3.1 says third", _cluster[1].GroupLog);
    }

    [Fact]
    public void Question_carries_its_trace_context()
    {
        var context = "00-0123456789abcdef0123456789abcdef-0123456789abcdef-01"u8.ToArray();
        Form(nodes: 2);

        _cluster[1].Ask(_slots[0], "question"u8, context);
        _cluster.RunFor(Second);

        Assert.Equal("chat: 1.1 says question", _cluster[2].GroupLog[^1]);
        Assert.Equal(context, _cluster[2].LastTraceParent);
    }

    /// <summary>Forms a ring with a member on each node, in which node 1 holds the idle token.</summary>
    private void Form(int nodes, int? nodeWithoutMember = null)
    {
        _cluster = new TestCluster(nodes);
        _cluster.StartAndFormRing();
        _slots = [.. _cluster.Nodes.Select(node => node.Join(1, node.Id.Value == nodeWithoutMember ? "other" : "chat"))];
        _cluster.RunFor(Second);
        _cluster[1].Send(_slots[0], "first"u8);
        _cluster.RunFor(TimeSpan.FromMilliseconds(20));
    }

    private void Run(int microseconds) => _cluster.RunFor(TimeSpan.FromMicroseconds(microseconds));

    private long CountTokens() => _cluster.Nodes.Sum(static node => node.Core.RingCounters.TokensReceived);

    /// <summary>Returns the microseconds until the token arrives at node 1 again.</summary>
    private int MeasureRotation()
    {
        var (before, elapsed) = (_cluster[1].Core.RingCounters.TokensReceived, 0);
        for (; _cluster[1].Core.RingCounters.TokensReceived == before; elapsed += 10) Run(microseconds: 10);
        return elapsed;
    }
}

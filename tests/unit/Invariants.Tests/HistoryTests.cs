using Membership.Links;
using Membership.Totem;
using Xunit;
using static Membership.Invariants.Tests.HistoryBuilder;

namespace Membership.Invariants.Tests;

/// <summary>Tests edge cases of the invariant checks, and the parsing of JSON event streams.</summary>
public class HistoryTests
{
    private static readonly RingId RingA = Ring(4);
    private static readonly RingId RingB = Ring(8);

    [Fact]
    public void Node_restarted_without_its_disk_may_use_a_lower_ring_sequence()
    {
        var script = new HistoryBuilder();
        var first = script.StartNode(1);
        script.FormView(RingB, first);
        script.Crash(first);

        var second = script.StartNode(1, incarnation: 2, hasDisk: false);
        script.FormView(new RingId(new NodeId(1), 4, 9UL << 32), second);

        Assert.Empty(script.Checker.Violations);
    }

    [Fact]
    public void Delivery_after_a_gap_is_accepted_only_if_the_sender_took_part_in_a_failed_recovery()
    {
        Assert.Empty(DeliverFromNonMemberAfterGap(recoveredWith: 3));
        Assert.Equal("I19", Assert.Single(DeliverFromNonMemberAfterGap(recoveredWith: 2)).Id);
    }

    [Fact]
    public void Later_delivery_of_an_earlier_message_reveals_a_gap_on_another_node()
    {
        var script = new HistoryBuilder();
        var (p, q) = (script.StartNode(1), script.StartNode(2));
        script.FormView(RingA, p, q);
        script.Send(p);
        script.Send(q);

        script.Deliver(p, RingA, 2, q, 1);
        script.Deliver(q, RingA, 1, p, 1);

        Assert.Equal("I18", script.Checker.Violations[0].Id);
    }

    [Fact]
    public void Message_ordered_before_its_causal_predecessor_violates_I21()
    {
        var script = new HistoryBuilder();
        var (p, q) = (script.StartNode(1), script.StartNode(2));
        script.FormView(RingA, p, q);
        script.Deliver(p, RingA, 5, q, script.Send(q));

        script.Deliver(q, RingA, 3, p, script.Send(p));

        Assert.Contains(script.Checker.Violations, violation => violation.Id == "I21");
    }

    [Fact]
    public void Counter_gap_is_allowed_after_the_sender_was_in_another_partition()
    {
        var script = new HistoryBuilder();
        var (p, q) = (script.StartNode(1), script.StartNode(2));
        script.FormView(RingA, p, q);
        for (var i = 0; i < 3; i++) script.Send(p);
        script.Deliver(p, RingA, 1, p, 1);
        script.InstallTransitional(q, Ring(8, 2), RingA, q);
        script.Deliver(q, RingA, 1, p, 1);
        script.InstallRegular(q, Ring(8, 2), q);
        script.Deliver(p, RingA, 2, p, 2);
        script.MoveToRing(p, RingA, Ring(9), [p], [p]);

        script.MoveToRing(p, Ring(9), Ring(12), [p], [p, q]);
        script.MoveToRing(q, Ring(8, 2), Ring(12), [q], [p, q]);
        script.Deliver(q, Ring(12), 1, p, 3);

        Assert.Empty(script.Checker.Violations);
    }

    [Fact]
    public void Delivering_a_withdrawn_message_violates_I24()
    {
        var script = new HistoryBuilder();
        var (p, q) = (script.StartNode(1), script.StartNode(2));
        script.FormView(RingA, p, q);
        script.Checker.RecordSendFailure(p, script.Now, script.Send(p));

        script.Deliver(q, RingA, 1, p, 1);

        Assert.Equal("I24", Assert.Single(script.Checker.Violations).Id);
    }

    [Fact]
    public void JSON_event_streams_from_the_CLI_are_parsed_and_checked()
    {
        var tail = (string node, string seq) => new[]
        {
            """{"event":"view","kind":"regular","id":"1.4.00000007","number":4,"members":[{"node":1,"boot":"000000000000000000000000000000a1"},{"node":2,"boot":"00000000000000b2"}],"previous":null,"t_ns":10}""",
            $$"""{"event":"message","ring_id":"1.4.00000007","seq":{{seq}},"index":0,"view":"1.4.00000007","sender":1,"boot":"00000000000000a1","counter":1,"level":"safe","size":3,"sha256":"00000000000000ff","t_ns":2{{node}}}""",
        };
        var good = new JsonHistoryReader();
        var sender = good.AddRingTailOutput(new NodeId(1), tail("1", "7"));
        good.AddRingTailOutput(new NodeId(2), tail("2", "7"));
        good.AddRingSendOutput(
            sender, DeliveryLevel.Safe,
            ["""{"event":"sent","counter":1,"ring_id":"1.4.00000007","seq":7,"index":0,"size":3,"sha256":"00000000000000ff","t_ns":30}"""]);
        var bad = new JsonHistoryReader();
        bad.AddRingTailOutput(new NodeId(1), tail("1", "7"));
        bad.AddRingTailOutput(new NodeId(2), tail("2", "8"));

        var accepted = good.BuildChecker(tailsJoinLate: false);
        accepted.RunFinalChecks(new HistoryEnding { IsQuiesced = true });
        var rejected = bad.BuildChecker(tailsJoinLate: false);

        Assert.Empty(accepted.Violations);
        Assert.Equal(2, accepted.DeliveryCount);
        Assert.Equal("I17", Assert.Single(rejected.Violations).Id);
    }

    [Fact]
    public void Interrupted_event_stream_is_rejected() =>
        Assert.Throws<FormatException>(() => new JsonHistoryReader().AddRingTailOutput(new NodeId(1), ["""{"event":"cut","resume":7}"""]));

    [Theory]
    [InlineData("1.2a.9f3c51d0")]
    [InlineData("t:1.2b.00000001/2.2a.9f3c51d0")]
    public void View_ids_round_trip_through_text(string text) => Assert.Equal(text, JsonHistoryReader.ParseViewId(text).ToString());

    /// <summary>
    /// Builds a history in which q skips a message from p and then delivers one from s. Neither sender is in q's transitional view.
    /// </summary>
    private static IReadOnlyList<Violation> DeliverFromNonMemberAfterGap(ushort recoveredWith)
    {
        var script = new HistoryBuilder();
        var (p, q, s) = (script.StartNode(1), script.StartNode(2), script.StartNode(3));
        script.FormView(RingA, p, q, s);
        script.Send(p);
        script.Send(s);
        script.Deliver(p, RingA, 1, p, 1);
        script.Crash(p);
        script.Crash(s);
        script.Checker.RecordRecovery(q, RingA, [new NodeId(recoveredWith)]);
        script.InstallTransitional(q, RingB, RingA, q);
        script.Deliver(q, RingA, 2, s, 1);
        script.InstallRegular(q, RingB, q);
        script.Finish();
        return script.Checker.Violations;
    }
}

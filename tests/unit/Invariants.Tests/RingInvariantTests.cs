using Membership.Totem;
using Xunit;
using static Membership.Invariants.Tests.HistoryBuilder;

namespace Membership.Invariants.Tests;

/// <summary>
/// Tests each ring invariant with one small valid history and one that violates it. No unrelated invariant may be reported.
/// </summary>
public class RingInvariantTests
{
    private static readonly RingId RingA = Ring(4);
    private static readonly RingId RingB = Ring(8);
    private static readonly RingId RingB2 = Ring(9, 2);
    private static readonly RingId RingC = Ring(12);

    /// <param name="Implied">Other invariants that the invalid history necessarily violates too.</param>
    private sealed record InvariantCase(
        string Id, Action<HistoryBuilder> BuildValidHistory, Action<HistoryBuilder> BuildInvalidHistory, params string[] Implied);

    private static readonly InvariantCase[] Cases =
    [
        new("I1", script => Exchange(script, 1), script => Exchange(script, 0)),
        new("I2", script => DeliverTimes(script, 1), script => DeliverTimes(script, 2)),
        new("I3", script => LateDelivery(script, isBeforeTheNextView: true), script => LateDelivery(script, isBeforeTheNextView: false)),
        new("I4", script => OrderedBy(script, senderStayed: true), script => OrderedBy(script, senderStayed: false)),
        new("I5", script => DeliverWithPayloadHash(script, null), script => DeliverWithPayloadHash(script, 5)),
        new("I6", script => DeliverFromThirdNode(script, isMember: true), script => DeliverFromThirdNode(script, isMember: false)),
        new("I7", script => InstallSameViewId(script, isSameSet: true), script => InstallSameViewId(script, isSameSet: false)),
        new("I8", script => script.FormView(RingA, script.StartNode(1)), BuildViewWithoutSelf),
        new("I9", script => BuildAlternatingViewHistory(script, withTransitional: true), script =>
            BuildAlternatingViewHistory(script, withTransitional: false)),
        new("I10", script => TransitionalMembership(script, isAccurate: true), script => TransitionalMembership(script, isAccurate: false)),
        new("I11", script => Restart(script, RingB), script => Restart(script, RingA)),
        new("I12", script => InstallTwice(script, inOneOrder: true), script => InstallTwice(script, inOneOrder: false), "I11", "I16"),
        new("I13", script => InstallFirstView(script, onAllMembers: true), script => InstallFirstView(script, onAllMembers: false)),
        new("I14", script => FinalViews(script, inOneView: true), script => FinalViews(script, inOneView: false)),
        new("I15", script => StableView(script, untilTheEnd: true), script => StableView(script, untilTheEnd: false)),
        new("I16", script => TransitionalViewPosition(script, atSamePosition: true), script =>
            TransitionalViewPosition(script, atSamePosition: false)),
        new("I17", script => TwoMessages(script, 1, 2), script => TwoMessages(script, 2, 1)),
        new("I18", script => BuildDeliveryGapHistory(script, DeliveryLevel.Agreed, skip: false), script =>
            BuildDeliveryGapHistory(script, DeliveryLevel.Agreed, skip: true)),
        new("I19", script => TransitionalGap(script, senderInTransitional: false), script =>
            TransitionalGap(script, senderInTransitional: true)),
        new("I20", script => BuildFifoOrderHistory(script, 1, 2), script => BuildFifoOrderHistory(script, 1, 3)),
        new("I21", script => BuildCausalOrderHistory(script, senderInTransitional: false), script =>
            BuildCausalOrderHistory(script, senderInTransitional: true)),
        new("I22", script => BuildSelfDeliveryHistory(script, delivered: true), script =>
            BuildSelfDeliveryHistory(script, delivered: false)),
        new("I23", script => DeliveryAmongSurvivors(script, both: true), script => DeliveryAmongSurvivors(script, both: false)),
        new("I24", script => AcceptedMessage(script, delivered: true), script => AcceptedMessage(script, delivered: false)),
        new("I25", script => DeliveryAcrossPartition(script, DeliveryLevel.Agreed), script =>
            DeliveryAcrossPartition(script, DeliveryLevel.Safe)),
        new("I26", script => SafeBeforeInstall(script, installed: true), script => SafeBeforeInstall(script, installed: false)),
        new("I27", script => BuildDeliveryGapHistory(script, DeliveryLevel.Safe, skip: false), script =>
            BuildDeliveryGapHistory(script, DeliveryLevel.Safe, skip: true)),
        new("I28", script => BuildObligationSetHistory(script, kept: true), script => BuildObligationSetHistory(script, kept: false)),
    ];

    public static TheoryData<string> InvariantIds => new(Cases.Select(rule => rule.Id));

    [Theory]
    [MemberData(nameof(InvariantIds))]
    public void Valid_history_is_accepted(string id)
    {
        var script = new HistoryBuilder();

        Find(id).BuildValidHistory(script);

        Assert.Empty(script.Checker.Violations);
    }

    [Theory]
    [MemberData(nameof(InvariantIds))]
    public void Invalid_history_violates_only_the_expected_invariants(string id)
    {
        var script = new HistoryBuilder();

        Find(id).BuildInvalidHistory(script);

        Assert.Contains(script.Checker.Violations, violation => violation.Id == id);
        Assert.All(script.Checker.Violations, violation => Assert.Contains(violation.Id, Find(id).Implied.Append(id)));
    }

    [Fact]
    public void Every_ring_invariant_has_a_valid_and_an_invalid_history() =>
        Assert.Equal(Enumerable.Range(1, 28).Select(number => $"I{number}"), Cases.Select(rule => rule.Id));

    private static InvariantCase Find(string id) => Array.Find(Cases, rule => rule.Id == id)!;

    private static (int P, int Q) FormPair(HistoryBuilder script)
    {
        var pair = (script.StartNode(1), script.StartNode(2));
        script.FormView(RingA, pair.Item1, pair.Item2);
        return pair;
    }

    private static void Exchange(HistoryBuilder script, int sends)
    {
        var (p, q) = FormPair(script);
        for (var i = 0; i < sends; i++) script.Send(p);
        script.Deliver(q, RingA, 1, p, 1);
        script.Finish();
    }

    private static void DeliverTimes(HistoryBuilder script, int times)
    {
        var (p, q) = FormPair(script);
        var counter = script.Send(p);
        for (var i = 0; i < times; i++) script.Deliver(q, RingA, 1, p, counter);
        script.Finish();
    }

    private static void LateDelivery(HistoryBuilder script, bool isBeforeTheNextView)
    {
        var (p, q) = FormPair(script);
        var counter = script.Send(p);
        script.Crash(p);
        script.InstallTransitional(q, RingB, RingA, q);
        if (isBeforeTheNextView) script.Deliver(q, RingA, 1, p, counter);
        script.InstallRegular(q, RingB, q);
        if (!isBeforeTheNextView) script.Deliver(q, RingA, 1, p, counter);
        script.Finish();
    }

    private static void OrderedBy(HistoryBuilder script, bool senderStayed)
    {
        var (p, q) = FormPair(script);
        if (!senderStayed) script.MoveToRing(p, RingA, RingB, [p], [p]);
        var counter = script.Send(p);
        if (senderStayed) script.Deliver(p, RingA, 1, p, counter);
        script.Deliver(q, RingA, 1, p, counter);
        script.Finish();
    }

    private static void DeliverWithPayloadHash(HistoryBuilder script, ulong? hash)
    {
        var (p, q) = FormPair(script);
        script.Deliver(q, RingA, 1, p, script.Send(p), hash);
        script.Finish();
    }

    private static void DeliverFromThirdNode(HistoryBuilder script, bool isMember)
    {
        var (p, q) = FormPair(script);
        var other = script.StartNode(3);
        script.FormView(RingB, other);
        var counter = script.Send(other);
        if (isMember) script.Deliver(other, RingB, 1, other, counter);
        else script.Deliver(q, RingA, 1, other, counter);
        script.Finish();
    }

    private static void InstallSameViewId(HistoryBuilder script, bool isSameSet)
    {
        var (p, q, other) = (script.StartNode(1), script.StartNode(2), script.StartNode(3));
        script.InstallRegular(p, RingA, p, q);
        if (isSameSet) script.InstallRegular(q, RingA, p, q);
        else script.InstallRegular(q, RingA, p, q, other);
        script.Finish();
    }

    private static void BuildViewWithoutSelf(HistoryBuilder script)
    {
        var (p, q) = (script.StartNode(1), script.StartNode(2));
        script.InstallRegular(p, RingA, q);
        script.Finish();
    }

    private static void BuildAlternatingViewHistory(HistoryBuilder script, bool withTransitional)
    {
        var p = script.StartNode(1);
        script.FormView(RingA, p);
        if (withTransitional) script.InstallTransitional(p, RingB, RingA, p);
        script.FormView(RingB, p);
        script.Finish();
    }

    private static void TransitionalMembership(HistoryBuilder script, bool isAccurate)
    {
        // q reaches ring C through a ring of its own that p was never in, so q must not be in p's transitional view.
        var (p, q) = FormPair(script);
        script.MoveToRing(q, RingA, RingB2, [q], [q]);
        script.MoveToRing(q, RingB2, RingC, [q], [p, q]);
        script.MoveToRing(p, RingA, RingC, isAccurate ? [p] : [p, q], [p, q]);
        script.Finish();
    }

    private static void Restart(HistoryBuilder script, RingId second)
    {
        var p = script.StartNode(1);
        script.FormView(RingA, p);
        script.Crash(p);
        var again = script.StartNode(1, incarnation: 2);
        script.InstallRegular(again, new RingId(second.Representative, second.Sequence, 9UL << 32), again);
        script.Finish();
    }

    private static void InstallTwice(HistoryBuilder script, bool inOneOrder)
    {
        var (p, q) = (script.StartNode(1), script.StartNode(2));
        script.InstallRegular(p, RingA, p, q);
        script.MoveToRing(p, RingA, RingB, inOneOrder ? [p, q] : [p], [p, q]);
        script.InstallRegular(q, inOneOrder ? RingA : RingB, p, q);
        if (inOneOrder) script.MoveToRing(q, RingA, RingB, [p, q], [p, q]);
        else script.MoveToRing(q, RingB, RingA, [q], [p, q]);
        script.Finish();
    }

    private static void InstallFirstView(HistoryBuilder script, bool onAllMembers)
    {
        var (p, q) = (script.StartNode(1), script.StartNode(2));
        script.InstallRegular(p, RingA, p, q);
        if (onAllMembers) script.InstallRegular(q, RingA, p, q);
        script.FinishQuiesced();
    }

    private static void FinalViews(HistoryBuilder script, bool inOneView)
    {
        var (p, q) = (script.StartNode(1), script.StartNode(2));
        if (inOneView) script.FormView(RingA, p, q);
        else script.FormView(RingA, p);
        if (!inOneView) script.FormView(RingB2, q);
        script.FinishQuiesced(null, [[p, q]]);
    }

    private static void StableView(HistoryBuilder script, bool untilTheEnd)
    {
        var (p, q) = FormPair(script);
        var since = script.Now;
        if (!untilTheEnd) foreach (var node in (int[])[p, q]) script.MoveToRing(node, RingA, RingB, [p, q], [p, q]);
        script.FinishQuiesced(since);
    }

    private static void TransitionalViewPosition(HistoryBuilder script, bool atSamePosition)
    {
        var (p, q) = FormPair(script);
        var counter = script.Send(p);
        script.Deliver(p, RingA, 1, p, counter);
        if (atSamePosition) script.Deliver(q, RingA, 1, p, counter);
        script.InstallTransitional(p, RingB, RingA, p, q);
        script.InstallTransitional(q, RingB, RingA, p, q);
        if (!atSamePosition) script.Deliver(q, RingA, 1, p, counter);
        script.FormView(RingB, p, q);
        script.Finish();
    }

    private static void TwoMessages(HistoryBuilder script, ulong first, ulong second)
    {
        var (p, q) = FormPair(script);
        script.Send(p);
        script.Send(q);
        script.Deliver(q, RingA, first, p, 1);
        script.Deliver(q, RingA, second, q, 1);
        script.Finish();
    }

    private static void BuildDeliveryGapHistory(HistoryBuilder script, DeliveryLevel level, bool skip)
    {
        var (p, q) = FormPair(script);
        script.Send(p, level);
        script.Send(q);
        script.Deliver(p, RingA, 1, p, 1);
        script.Deliver(p, RingA, 2, q, 1);
        if (!skip) script.Deliver(q, RingA, 1, p, 1);
        script.Deliver(q, RingA, 2, q, 1);
        script.Finish();
    }

    private static void TransitionalGap(HistoryBuilder script, bool senderInTransitional)
    {
        // p sends message 1 and q sends message 2. r delivers both, but q moves to the next ring without message 1.
        var (p, q, r) = (script.StartNode(1), script.StartNode(2), script.StartNode(3));
        script.FormView(RingA, p, q, r);
        script.Send(p);
        script.Send(q);
        script.Deliver(r, RingA, 1, p, 1);
        script.Deliver(r, RingA, 2, q, 1);
        script.Crash(p);
        script.Crash(r);
        script.InstallTransitional(q, RingB, RingA, senderInTransitional ? [p, q] : [q]);
        script.Deliver(q, RingA, 2, q, 1);
        script.InstallRegular(q, RingB, senderInTransitional ? [p, q] : [q]);
        script.Finish();
    }

    private static void BuildFifoOrderHistory(HistoryBuilder script, ulong first, ulong second)
    {
        var (p, q) = FormPair(script);
        for (var i = 0; i < 3; i++) script.Send(p);
        script.Deliver(q, RingA, 1, p, first);
        script.Deliver(q, RingA, 2, p, second);
        script.Finish();
    }

    private static void BuildCausalOrderHistory(HistoryBuilder script, bool senderInTransitional)
    {
        // s sends message 1, which p delivers. p replies in ring C, where q delivers the reply without having delivered message 1.
        var (p, q, s) = (script.StartNode(1), script.StartNode(2), script.StartNode(3));
        script.FormView(RingA, p, q, s);
        script.Send(s);
        script.Deliver(p, RingA, 1, s, 1);
        script.Crash(s);
        script.MoveToRing(p, RingA, RingB, [p], [p]);
        script.MoveToRing(q, RingA, RingB2, senderInTransitional ? [q, s] : [q], senderInTransitional ? [q, s] : [q]);
        script.MoveToRing(p, RingB, RingC, [p], [p, q]);
        script.MoveToRing(q, RingB2, RingC, [q], [p, q]);
        script.Send(p);
        script.Deliver(q, RingC, 1, p, 1);
        script.Finish();
    }

    private static void BuildSelfDeliveryHistory(HistoryBuilder script, bool delivered)
    {
        var (p, q) = FormPair(script);
        script.Send(p);
        script.Deliver(q, RingA, 1, p, 1);
        script.InstallTransitional(p, RingB, RingA, p);
        if (delivered) script.Deliver(p, RingA, 1, p, 1);
        script.InstallRegular(p, RingB, p);
        script.Finish();
    }

    private static void DeliveryAmongSurvivors(HistoryBuilder script, bool both)
    {
        // The sender has crashed. The members of one transitional view must either all deliver its message or all skip it.
        var (p, q, s) = (script.StartNode(1), script.StartNode(2), script.StartNode(3));
        script.FormView(RingA, p, q, s);
        script.Send(s);
        script.Crash(s);
        script.Deliver(p, RingA, 1, s, 1);
        if (both) script.Deliver(q, RingA, 1, s, 1);
        script.MoveToRing(p, RingA, RingB, [p, q], [p, q]);
        script.MoveToRing(q, RingA, RingB, [p, q], [p, q]);
        script.Finish();
    }

    private static void AcceptedMessage(HistoryBuilder script, bool delivered)
    {
        var (p, q) = FormPair(script);
        script.Send(p);
        if (delivered) foreach (var node in (int[])[p, q]) script.Deliver(node, RingA, 1, p, 1);
        script.FinishQuiesced();
    }

    private static void DeliveryAcrossPartition(HistoryBuilder script, DeliveryLevel level)
    {
        var (p, q) = FormPair(script);
        script.Send(p, level);
        script.Deliver(p, RingA, 1, p, 1);
        script.MoveToRing(q, RingA, RingB2, [q], [q]);
        script.Finish();
    }

    private static void SafeBeforeInstall(HistoryBuilder script, bool installed)
    {
        var (p, q) = (script.StartNode(1), script.StartNode(2));
        script.InstallRegular(p, RingA, p, q);
        if (installed) script.InstallRegular(q, RingA, p, q);
        script.Send(p, DeliveryLevel.Safe);
        script.Deliver(p, RingA, 1, p, 1);
        script.Finish();
    }

    private static void BuildObligationSetHistory(HistoryBuilder script, bool kept)
    {
        // p completes the recovery with q and delivers the message from the crashed node s. The recovery fails on q, which continues alone.
        var (p, q, s) = (script.StartNode(1), script.StartNode(2), script.StartNode(3));
        script.FormView(RingA, p, q, s);
        script.Send(s);
        script.Crash(s);
        script.InstallTransitional(p, RingB, RingA, p, q);
        script.Deliver(p, RingA, 1, s, 1);
        script.InstallRegular(p, RingB, p, q);
        script.InstallTransitional(q, RingB2, RingA, q);
        if (kept) script.Deliver(q, RingA, 1, s, 1);
        script.InstallRegular(q, RingB2, q);
        script.Finish();
    }
}

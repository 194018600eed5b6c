using Membership.Cpg;
using Membership.Links;
using Membership.Totem;
using Xunit;

namespace Membership.Invariants.Tests;

/// <summary>Tests each group invariant with one small valid history and one that violates it. No other invariant may be reported.</summary>
public class GroupInvariantTests
{
    private static readonly RingId RingA = HistoryBuilder.Ring(4);
    private static readonly RingId RingB = HistoryBuilder.Ring(8);

    private sealed record InvariantCase(
        string Id, Action<GroupHistoryBuilder> BuildValidHistory, Action<GroupHistoryBuilder> BuildInvalidHistory);

    private static readonly InvariantCase[] Cases =
    [
        new("I33", script => JoinsInOrder(script, 0, 1), script => JoinsInOrder(script, 1, 0)),
        new("I34", script => MessageAfterLeave(script, leavesFirst: false), script => MessageAfterLeave(script, leavesFirst: true)),
        new("I35", script => Leaves(script, requested: true), script => Leaves(script, requested: false)),
        new("I36", script => MessageFrom(script, senderJoined: true), script => MessageFrom(script, senderJoined: false)),
        new("I37", script => LoseNode(script, downFirst: true), script => LoseNode(script, downFirst: false)),
        new("I38", script => ChangeInView(script, RingA), script => ChangeInView(script, RingB)),
        new("I39", script => SendWithOutcome(script, isNotified: true), script => SendWithOutcome(script, isNotified: false)),
        new("I40", script => DeliverWithSize(script, 50), script => DeliverWithSize(script, 51)),
    ];

    public static TheoryData<string> InvariantIds => new(Cases.Select(rule => rule.Id));

    [Theory]
    [MemberData(nameof(InvariantIds))]
    public void Valid_history_is_accepted(string id)
    {
        var script = new GroupHistoryBuilder();

        Find(id).BuildValidHistory(script);

        Assert.Empty(script.Checker.Violations);
    }

    [Theory]
    [MemberData(nameof(InvariantIds))]
    public void Invalid_history_violates_only_the_expected_invariant(string id)
    {
        var script = new GroupHistoryBuilder();

        Find(id).BuildInvalidHistory(script);

        Assert.NotEmpty(script.Checker.Violations);
        Assert.All(script.Checker.Violations, violation => Assert.Equal(id, violation.Id));
    }

    [Fact]
    public void Member_of_an_ended_session_remaining_at_quiescence_violates_I33()
    {
        var script = new GroupHistoryBuilder();
        script.Join(0);
        script.RecordGroupChange(0, GroupChangeReason.Join, 0);
        script.RecordGroupChange(1, GroupChangeReason.Join, 0);
        script.Checker.RecordSessionEnd(0, 1);
        script.FinishQuiesced();

        Assert.Equal(["I33", "I33"], script.Checker.Violations.Select(violation => violation.Id));
    }

    [Fact]
    public void Transitional_members_that_disagree_on_join_list_completeness_violate_I33()
    {
        var script = new GroupHistoryBuilder();
        script.MoveToRing(0, RingB, [0, 1], hadAllJoinLists: true);
        script.MoveToRing(1, RingB, [0, 1], hadAllJoinLists: false);

        Assert.Equal("I33", Assert.Single(script.Checker.Violations).Id);
    }

    private static InvariantCase Find(string id) => Cases.Single(rule => rule.Id == id);

    private static void JoinsInOrder(GroupHistoryBuilder script, int first, int second)
    {
        script.Join(0);
        script.Join(1);
        script.RecordGroupChange(0, GroupChangeReason.Join, 0);
        script.RecordGroupChange(0, GroupChangeReason.Join, 1);
        script.RecordGroupChange(1, GroupChangeReason.Join, first);
        script.RecordGroupChange(1, GroupChangeReason.Join, second);
        script.MoveToRing(0, RingB, [0, 1]);
        script.MoveToRing(1, RingB, [0, 1]);
    }

    private static void MessageAfterLeave(GroupHistoryBuilder script, bool leavesFirst)
    {
        script.Join(0);
        script.Join(1);
        script.RecordGroupChange(1, GroupChangeReason.Join, 0);
        script.RecordGroupChange(1, GroupChangeReason.Join, 1);
        script.Checker.RecordGroupLeaveRequest(1, 1);
        script.Send(0);
        if (leavesFirst) script.RecordGroupChange(1, GroupChangeReason.Leave, 1);
        script.RecordDelivery(1, 0);
        if (!leavesFirst) script.RecordGroupChange(1, GroupChangeReason.Leave, 1);
    }

    private static void Leaves(GroupHistoryBuilder script, bool requested)
    {
        script.Join(0);
        script.RecordGroupChange(1, GroupChangeReason.Join, 0);
        if (requested) script.Checker.RecordGroupLeaveRequest(0, 1);
        script.RecordGroupChange(1, GroupChangeReason.Leave, 0);
    }

    private static void MessageFrom(GroupHistoryBuilder script, bool senderJoined)
    {
        script.Join(0);
        script.Join(1);
        script.RecordGroupChange(1, GroupChangeReason.Join, 1);
        if (senderJoined) script.RecordGroupChange(1, GroupChangeReason.Join, 0);
        script.Send(0);
        script.RecordDelivery(1, 0);
    }

    private static void LoseNode(GroupHistoryBuilder script, bool downFirst)
    {
        script.Join(0);
        script.Join(1);
        script.RecordGroupChange(0, GroupChangeReason.Join, 1);
        script.MoveToRing(0, RingB, [0]);
        if (downFirst) script.RecordGroupChange(0, GroupChangeReason.NodeDown, 1);
        script.RecordGroupChange(0, GroupChangeReason.Join, 0);
    }

    private static void ChangeInView(GroupHistoryBuilder script, RingId named)
    {
        script.Join(0);
        script.RecordGroupChange(0, GroupChangeReason.Join, 0, named);
    }

    private static void SendWithOutcome(GroupHistoryBuilder script, bool isNotified)
    {
        script.Join(0);
        script.RecordGroupChange(0, GroupChangeReason.Join, 0);
        script.RecordGroupChange(1, GroupChangeReason.Join, 0);
        script.Send(0);
        if (isNotified) script.RecordDelivery(0, 0);
        script.FinishQuiesced();
    }

    private static void DeliverWithSize(GroupHistoryBuilder script, int size)
    {
        script.Join(0);
        script.RecordGroupChange(0, GroupChangeReason.Join, 0);
        script.Send(0);
        script.RecordDelivery(0, 0, size);
    }

    /// <summary>
    /// Builds a history of two nodes in ring A, with one session each and one group. Ring A is the first view of both, so they know each
    /// other's members only from the events that they observe.
    /// </summary>
    private sealed class GroupHistoryBuilder
    {
        private readonly Dictionary<int, List<GroupMember>> _members = new() { [0] = [], [1] = [] };
        private readonly ulong[] _changes = new ulong[2];
        private readonly RingId[] _rings = [RingA, RingA];
        private readonly ViewMember[] _names = [new(new NodeId(1), 1), new(new NodeId(2), 1)];

        public GroupHistoryBuilder()
        {
            foreach (var name in _names) Checker.AddIncarnation(name);
            for (var node = 0; node < 2; node++) Checker.RecordViewInstall(node, 0, ViewId.Regular(RingA), _names);
        }

        public HistoryChecker Checker { get; } = new();

        public void Join(int node)
        {
            Checker.RecordGroupJoinRequest(node, 1, 0, "a");
            Checker.RecordGroupJoinResult(node, 1, 0, "a", 1);
        }

        public void Send(int node) => Checker.RecordGroupSend(node, 1, 1, 7, 50, DeliveryLevel.Agreed);

        public void RecordGroupChange(int node, GroupChangeReason reason, int memberNode, RingId? view = null)
        {
            GroupMember[] who = [Member(memberNode)];
            var isJoin = reason is GroupChangeReason.Join or GroupChangeReason.NodeUp;
            _members[node] = [.. (isJoin ? _members[node].Union(who) : _members[node].Except(who)).Order()];
            var number = ++_changes[node];
            if (_members[node].Count == 0) _changes[node] = 0;
            Checker.RecordGroupChange(
                node, 0,
                new GroupChange(
                    "a", ViewId.Regular(view ?? _rings[node]), _members[node], isJoin ? who : [], isJoin ? [] : who, reason, number));
        }

        public void RecordDelivery(int node, int sender, int size = 50)
        {
            var order = new Delivery(_rings[node], new Seq(1), 0, _names[sender].Node, 1, 1, DeliveryLevel.Agreed, 2);
            Checker.RecordGroupDelivery(node, 0, new GroupDelivery("a", Member(sender), 1, ViewId.Regular(_rings[node]), order), 7, size);
        }

        public void MoveToRing(int node, RingId next, int[] together, bool hadAllJoinLists = true)
        {
            var names = together.Select(one => _names[one]).ToArray();
            Checker.RecordJoinListStatus(node, hadAllJoinLists);
            Checker.RecordViewInstall(node, 0, new ViewId(next, _rings[node]), names);
            _rings[node] = next;
            Checker.RecordViewInstall(node, 0, ViewId.Regular(next), names);
        }

        public void FinishQuiesced() => Checker.RunFinalChecks(new HistoryEnding { IsQuiesced = true });

        private GroupMember Member(int node) => new(_names[node].Node, 0, 1);
    }
}

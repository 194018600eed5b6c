using Membership.Corosync.Cluster;
using Membership.V1;

namespace Membership.Corosync.Tests;

public class ViewGateTests
{
    private readonly ViewGate _gate = new();

    public ViewGateTests() => Report(CreateRecord(4, [1, 2, 3], joined: [2, 3]));

    [Fact]
    public void Previous_view_stays_quorate_until_the_next_is_reported()
    {
        var record = CreateRecord(8, [1, 2]);

        Assert.True(_gate.Observe(record));
        Assert.Equal((4UL, true), (_gate.Reported.Ring.Sequence, _gate.Reported.Quorum.Quorate));
        Assert.True(_gate.TryReport(record));
        Assert.Equal([3U], _gate.Reported.Left);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Loss_of_quorum_is_reported_at_once_and_cancels_a_waiting_view(bool isSynchronizing)
    {
        var (waiting, alone) = (CreateRecord(8, [1, 2]), CreateRecord(12, [1]));
        alone.Synchronizing = isSynchronizing;
        _gate.Observe(waiting);

        Report(alone);

        Assert.False(_gate.TryReport(waiting));
        Assert.False(_gate.Reported.Quorum.Quorate);
        Assert.Equal([2U, 3U], _gate.Reported.Left);
    }

    [Fact]
    public void View_is_not_reported_while_its_members_synchronize()
    {
        var record = CreateRecord(8, [1, 2, 3, 4], joined: [4]);
        record.Synchronizing = true;

        Assert.False(_gate.Observe(record));
    }

    [Fact]
    public void Node_that_left_and_returned_between_two_reports_is_in_both_lists_once()
    {
        _gate.Observe(CreateRecord(8, [1, 2]));

        Report(CreateRecord(12, [1, 2, 3], joined: [3]));
        Assert.Equal([3U], _gate.Reported.Left);
        Assert.Equal([3U], _gate.Reported.Joined);

        Report(CreateRecord(12, [1, 2, 3], joined: [3]));
        Assert.Empty(_gate.Reported.Left.Concat(_gate.Reported.Joined));
    }

    [Fact]
    public void Bridge_that_starts_on_a_daemon_with_quorum_alone_waits_until_it_has_seen_its_peer()
    {
        var gate = CreateWaitingGate(2, waitForAll: true);

        Report(CreateRecordOfPair(4, [1]), gate);
        Assert.Equal((false, true), (gate.Reported.Quorum.Quorate, gate.Reported.IsWaitingForAll));

        Report(CreateRecordOfPair(8, [1, 2]), gate);
        Report(CreateRecordOfPair(12, [1]), gate);
        Assert.Equal((true, false), (gate.Reported.Quorum.Quorate, gate.Reported.IsWaitingForAll));
    }

    [Fact]
    public void Cancelled_wait_gives_quorum_without_a_new_record()
    {
        var gate = CreateWaitingGate(2, waitForAll: true);
        Report(CreateRecordOfPair(4, [1]), gate);

        Report(gate.CancelWait()!, gate);

        Assert.True(gate.Reported.Quorum.Quorate);
    }

    [Theory]
    [InlineData(2UL, 1UL)]
    [InlineData(8UL, 4UL)]
    public void Votes_that_were_changed_before_the_start_give_no_quorum_to_a_minority(ulong expected, ulong ownVotes)
    {
        var gate = CreateWaitingGate(5);

        Report(Change(4, [1]), gate);
        Report(Change(8, [1, 2]), gate);
        Assert.Equal((false, true), (gate.Reported.Quorum.Quorate, gate.Reported.IsWaitingForAll));

        Report(Change(12, [1, 2, 3]), gate);
        Assert.True(gate.Reported.Quorum.Quorate);

        Quorum Change(ulong ring, uint[] members)
        {
            var record = CreateRecordOfFive(ring, members);
            (record.VotesExpected, record.Members[0].Votes) = (expected, ownVotes);
            return record;
        }
    }

    [Fact]
    public void Votes_that_are_changed_after_the_start_count()
    {
        var gate = CreateWaitingGate(5);
        Report(CreateRecordOfFive(4, [1]), gate);

        Report(new Quorum(CreateRecordOfFive(4, [1])) { VotesExpected = 1, Quorate = true }, gate);

        Assert.True(gate.Reported.Quorum.Quorate);
    }

    private void Report(Quorum record, ViewGate? gate = null)
    {
        Assert.True((gate ?? _gate).Observe(record));
        Assert.True((gate ?? _gate).TryReport(record));
    }

    private static ViewGate CreateWaitingGate(int nodes, bool waitForAll = false) => new(new FirstQuorumWait(new GetSettingsResponse
    {
        Quorum = new ConfiguredQuorum { WaitForAll = waitForAll },
        Nodes = { Enumerable.Range(1, nodes).Select(static node => new ConfiguredNode { Node = (uint)node, Votes = 1 }) },
    }));

    private static Quorum CreateRecordOfPair(ulong ring, uint[] members) =>
        new(CreateRecord(ring, members)) { Quorate = true, VotesExpected = 2, Members = { ListVoters(2) } };

    private static Quorum CreateRecordOfFive(ulong ring, uint[] members) =>
        new(CreateRecord(ring, members)) { VotesExpected = 5, Members = { ListVoters(5) } };

    private static IEnumerable<QuorumMember> ListVoters(int count) =>
        Enumerable.Range(1, count).Select(static node => new QuorumMember { Node = (uint)node, Votes = 1 });

    private static Quorum CreateRecord(ulong ring, uint[] members, uint[]? joined = null) => new()
    {
        Quorate = members.Length > 1,
        View = new View
        {
            Id = $"1.{ring:x}.ab",
            Number = ring,
            Members = { members.Select(node => new ViewMember { Node = node }) },
            Joined = { (joined ?? []).Select(node => new ViewMember { Node = node }) },
        },
    };
}

using Membership.Corosync.Cluster;
using Membership.V1;

namespace Membership.Corosync.Tests;

public class ViewGateTests
{
    private readonly ViewGate _gate = new();

    public ViewGateTests() => Report(CreateRecord(4, [1, 2, 3], joined: [2, 3]));

    [Fact]
    public void Quorate_view_waits_for_the_leases_of_lost_nodes_while_the_previous_view_stays_quorate()
    {
        var record = CreateRecord(8, [1, 2]);
        record.EarlierLeasesEndInMs = 700;

        Assert.Equal(TimeSpan.FromMilliseconds(700), _gate.Observe(record));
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

        Assert.Null(_gate.Observe(record));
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

    private void Report(Quorum record)
    {
        Assert.Equal(TimeSpan.Zero, _gate.Observe(record));
        Assert.True(_gate.TryReport(record));
    }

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

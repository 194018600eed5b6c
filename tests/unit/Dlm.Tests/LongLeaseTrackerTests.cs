using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Dlm.Tests;

/// <summary>Tests which views can honor a restart lease.</summary>
public sealed class LongLeaseTrackerTests
{
    [Theory]
    [InlineData(1, 1, false)]
    [InlineData(2, 3, true)]
    [InlineData(2, 5, false)]   // two of four nodes: the other two could get the witness's vote
    [InlineData(3, 5, true)]
    public void Lease_needs_another_member_and_a_member_in_every_quorum(int members, ulong expectedVotes, bool isPossible)
    {
        NodeId[] nodes = [.. Enumerable.Range(1, members).Select(static id => new NodeId((ushort)id))];
        var tracker = new LongLeaseTracker(new DaemonRunId(nodes[0], 1));
        var needed = (expectedVotes / 2) + 1;
        var quorum = new QuorumState(
            null, IsQuorate: true, needed, needed, expectedVotes, $"{needed} votes",
            [.. nodes.Select(static node => new QuorumMember(node, 1, IsPresent: true))], 1, IsSynchronizing: false,
            WitnessGranted: (ulong)members < needed, QuorumConditions.None);

        tracker.BeginView(
            new LogPosition(1, 0), [.. nodes.Select(static node => new TableMember(node, 1, default))], LongLeaseList.Empty,
            new LockTable());

        Assert.Equal(isPossible, tracker.CanProtectRestartLease(quorum));
    }
}

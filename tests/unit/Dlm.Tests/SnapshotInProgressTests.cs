using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Dlm.Tests;

/// <summary>
/// Tests that a snapshot holds the state at the log position where it began, even if the table changes while the snapshot is written.
/// </summary>
public sealed class SnapshotInProgressTests
{
    private static readonly SessionId Node1Session = new(new NodeId(1), 10, 1);
    private static readonly SessionId Node2Session = new(new NodeId(2), 20, 1);

    public static TheoryData<LockOperation> SessionChangingOperations =>
        [new LockOperation.Resume(Node2Session.Number, Node1Session), new LockOperation.Revoke(Node1Session.Number, Node1Session.Node)];

    [Theory]
    [MemberData(nameof(SessionChangingOperations))]
    public void Session_that_changes_during_a_snapshot_transfer_ends_up_identical_in_both_tables(LockOperation change)
    {
        LockTable table = new(), joined = new();
        BeginView(table, 1);
        foreach (var request in (ulong[])[1, 2, 3, 4])
            table.Apply(
                new LogPosition(1, request), Node1Session.Node,
                new LockOperation.Acquire(Node1Session.Number, request, $"item {request}", LockMode.Exclusive, Waits: true));
        table.BeginSnapshot();
        BeginView(table, 2);
        var isLast = TransferChunk(table, joined);
        Assert.False(isLast);

        table.Apply(new LogPosition(2, 1), Node2Session.Node, change);
        while (!isLast) isLast = TransferChunk(table, joined);
        BeginView(joined, 2);
        joined.Apply(new LogPosition(2, 1), Node2Session.Node, change);
        foreach (var each in (LockTable[])[table, joined])
            each.Apply(new LogPosition(2, 2), Node2Session.Node, new LockOperation.Resume(Node2Session.Number + 1, Node1Session));

        Assert.Equal(4, joined.EntryCount);
        Assert.Equal(table.Digest, joined.Digest);
    }

    private static void BeginView(LockTable table, ulong era) =>
        table.BeginView(
            new LogPosition(era, 0),
            new[] { Node1Session, Node2Session }.Select(static one => KeyValuePair.Create(one.Node, one.Incarnation)),
            new HashSet<SessionId> { Node1Session, Node2Session }, new HashSet<SessionId>(), earlierLeasesExpired: true,
            new HashSet<NodeId>());

    private static bool TransferChunk(LockTable table, LockTable joined)
    {
        var writer = new StateWriter();
        var isLast = table.WriteSnapshotChunk(writer, 50);
        var reader = new StateReader(writer.ToArray());
        joined.ReadSnapshotChunk(ref reader);
        return isLast;
    }
}

using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Dlm.Tests;

/// <summary>Tests that a snapshot holds the state at the log position where it began, even if the table changes while the snapshot is written.</summary>
public sealed class CopyUnderWayTests
{
    private static readonly SessionId Here = new(new NodeId(1), 10, 1);
    private static readonly SessionId There = new(new NodeId(2), 20, 1);

    public static TheoryData<LockOperation> WhatChangesASession => [new LockOperation.Resume(There.Number, Here), new LockOperation.Revoke(Here.Number, Here.Node)];

    [Theory]
    [MemberData(nameof(WhatChangesASession))]
    public void A_session_that_changes_in_the_middle_is_whole_on_both_sides(LockOperation change)
    {
        LockTable table = new(), joined = new();
        Begin(table, 1);
        foreach (var request in (ulong[])[1, 2, 3, 4]) table.Apply(new LogPosition(1, request), Here.Node, new LockOperation.Acquire(Here.Number, request, $"item {request}", LockMode.Exclusive, Waits: true));
        table.BeginSnapshot();
        Begin(table, 2);
        var isLast = Pass(table, joined);
        Assert.False(isLast);

        table.Apply(new LogPosition(2, 1), There.Node, change);
        while (!isLast) isLast = Pass(table, joined);
        Begin(joined, 2);
        joined.Apply(new LogPosition(2, 1), There.Node, change);
        foreach (var each in (LockTable[])[table, joined]) each.Apply(new LogPosition(2, 2), There.Node, new LockOperation.Resume(There.Number + 1, Here));

        Assert.Equal(4, joined.Count);
        Assert.Equal(table.Digest, joined.Digest);
    }

    private static void Begin(LockTable table, ulong era) =>
        table.BeginView(new LogPosition(era, 0), new[] { Here, There }.Select(static one => KeyValuePair.Create(one.Node, one.Incarnation)), new HashSet<SessionId> { Here, There }, new HashSet<SessionId>(), earlierLeasesExpired: true, new HashSet<NodeId>());

    private static bool Pass(LockTable table, LockTable joined)
    {
        var writer = new StateWriter();
        var isLast = table.WriteChunk(writer, 50);
        var reader = new StateReader(writer.ToArray());
        joined.ReadChunk(ref reader);
        return isLast;
    }
}

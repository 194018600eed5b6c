using Membership.Failover.Copies;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover.Tests;

/// <summary>Tests when the members of a view may trust their newest in-sync record.</summary>
public sealed class RecordEntryTests
{
    private static readonly NodeId Author = new(1), Other = new(2), Third = new(3);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Author_that_lost_its_disk_does_not_vouch_for_the_record_that_it_received(bool hasLostDisk)
    {
        var voters = new RecordVoters([(Author, 2), (Other, 2), (Third, 2)], WitnessVotes: 0, IsPair: false);
        var record = new InSyncRecord(1, [new(Author, 1), new(Other, 2)], [Author], [voters]);
        var table = new CopyTable();
        table.Records["db"] = new RecordEntry(record, hasLostDisk ? [Author] : []);
        NodeId[] members = [Author, Other];

        var merged = RecordEntry.Merge(members.ToDictionary(static node => node, node => table.Remember(node)[0]), members, default);

        Assert.Equal(!hasLostDisk, merged.IsCurrent);
    }

    [Theory]
    [InlineData(10, false, true)]
    [InlineData(11, true, true)]
    [InlineData(11, false, false)]
    public void Returning_node_joins_a_stated_branch_unless_it_has_continued_without_the_promoted_copy(
        ulong version, bool hasListedCopy, bool isHeir)
    {
        var voters = new RecordVoters([(Author, 2), (Other, 2)], WitnessVotes: 0, IsPair: true);
        CopyId promoted = new(Author, 1), returning = new(Other, 2);
        var stated = new InSyncRecord(2, [promoted], [Author], [voters])
        {
            Version = new LogPosition(20, 0),
            Origin = new BranchOrigin(1, new LogPosition(10, 0), promoted),
        };
        var own = new InSyncRecord(1, hasListedCopy ? [promoted, returning] : [returning], [Other], [voters])
        {
            Version = new LogPosition(version, 0),
        };
        var reports = new Dictionary<NodeId, RememberedRecord>
        {
            [Author] = new("db", stated, Remembers: true, WasCurrent: true),
            [Other] = new("db", own, Remembers: true, WasCurrent: false),
        };

        var merged = RecordEntry.Merge(reports, [Author, Other], default);

        Assert.Equal(isHeir, merged.Heirs.Contains(Other));
    }

    /// <summary>A witness that has lost its disk begins another history, in which it uses the same grant numbers again.</summary>
    [Theory]
    [InlineData(7, true)]
    [InlineData(8, false)]
    public void Witness_vouches_for_a_record_only_within_the_grant_history_of_that_record(ulong history, bool isCurrent)
    {
        var voters = new RecordVoters([(Author, 2), (Other, 2)], WitnessVotes: 2, IsPair: false);
        var record = new InSyncRecord(1, [new(Author, 1), new(Other, 2)], [Author], [voters]) { WitnessGrant = new WitnessGrantId(7, 5) };
        var table = new CopyTable();
        (table.Records["db"], table.Reports[Other]) = (new RecordEntry(record, []), []);

        table.OnWitnessHistory(Other, lastGrantWithoutSender: new WitnessGrantId(history, 3));

        Assert.Equal(isCurrent, table.Records["db"].IsCurrent);
    }
}

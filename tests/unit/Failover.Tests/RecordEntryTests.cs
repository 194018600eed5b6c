using Membership.Failover.Copies;
using Membership.Links;
using Membership.Quorum;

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
}

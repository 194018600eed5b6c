using Membership.Failover.Activity;
using Membership.Links;
using Membership.Replication;

namespace Membership.Failover.Tests;

/// <summary>Tests what the adopted table learns from the tables that a merge discards.</summary>
public sealed class TableMemoryTests
{
    /// <summary>No start waits for the probe of a member that only votes, but a former holder may still run a copy (I51).</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Member_without_a_keeper_only_votes_unless_a_discarded_table_gave_it_a_grant(bool hadGrant)
    {
        var node = new NodeId(2);
        var (adopted, discarded) = (TestTable.CreateCatalog("db").Activity, TestTable.CreateCatalog("db").Activity);
        if (hadGrant) discarded.Nodes.HaveHadGrants.Add(node);
        var report = new MemberReport(KeeperState.None, false, 1, []) { Memory = TableMemories.Collect(discarded) };

        ViewReconciliation.Install(adopted, new ViewStart(new LogPosition(2, 0), [new(node, 1, report)], IsClear: false)).ApplyReports();

        Assert.Equal(!hadGrant, adopted.Nodes.RunsNoResources(node));
    }
}

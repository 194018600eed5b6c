using Membership.Links;

namespace Membership.Failover.Tests;

/// <summary>Tests replicated tables during a protocol version upgrade, and with members that do not support the active version.</summary>
public sealed class ProtocolUpgradeTests
{
    private const uint Next = TestNode.NextProtocolVersion;

    [Fact]
    public void Operations_pending_during_a_protocol_upgrade_are_re_encoded_and_applied_once()
    {
        var cluster = FailoverTestCluster.CreateFormed(3);
        cluster[1].SubmitNote("first");
        cluster.Settle();
        cluster[1].SubmitNote("a");
        cluster[2].SubmitNote("b");

        cluster.QuorumStateOverride = static state => state with { ProtocolVersion = Next };
        cluster.DeliverQuorumState();
        cluster[3].SubmitNote("c");
        cluster.Settle();

        Assert.All(cluster.Nodes, node => Assert.Equal("first c a* b*", node.Notes.Text));
        Assert.Equal(
            ([1, 2], [1], [1]),
            (cluster[1].CompletedOperations.ToArray(), cluster[2].CompletedOperations.ToArray(), cluster[3].CompletedOperations.ToArray()),
            (left, right) =>
                left.Item1.SequenceEqual(right.Item1) && left.Item2.SequenceEqual(right.Item2) && left.Item3.SequenceEqual(right.Item3));
    }

    [Fact]
    public void No_view_becomes_primary_while_another_partition_may_use_a_newer_protocol_version()
    {
        var cluster = FailoverTestCluster.CreateFormed(3);
        var previous = cluster.QuorumStateOverride;
        cluster.QuorumStateOverride = state => previous(state) with { IsProtocolUpgradePending = true };

        cluster.FormViews([1, 2], [3]);
        cluster[1].SubmitNote("a");
        cluster.Settle();
        Assert.False(cluster[1].Replication.IsPrimary);

        cluster.QuorumStateOverride = static state => state with { ProtocolVersion = Next };
        cluster.DeliverQuorumState();
        cluster.Settle();
        Assert.Equal((true, "a*"), (cluster[2].Replication.IsPrimary, cluster[2].Notes.Text));
    }

    [Fact]
    public void Tables_do_not_wait_for_a_member_that_lacks_the_active_protocol_version()
    {
        var cluster = FailoverTestCluster.CreateFormed(3);
        cluster[3].Start();
        cluster.QuorumStateOverride = static state => state with { ProtocolVersion = Next, IsSynchronizing = true };
        cluster.InstallTransitionalViews([1, 2, 3]);
        cluster.InstallRegularViews();
        cluster[3].PartitionMembers = [];   // an older version ignores these messages and sends none
        cluster[1].SubmitNote("a");
        cluster.Settle();
        Assert.Equal([new NodeId(3)], cluster[1].Replication.MembersYetToReport);

        cluster.QuorumStateOverride = static state => state with { ProtocolVersion = Next, OutdatedMembers = [new NodeId(3)] };
        cluster.DeliverQuorumState();
        cluster.Settle();

        Assert.Equal(("a*", "a*"), (cluster[1].Notes.Text, cluster[2].Notes.Text));
        Assert.Empty(cluster[1].Replication.MembersYetToReport);
    }
}

namespace Membership.Failover.Tests;

/// <summary>Tests a replicated table across view changes, and the wait until the leases of all nodes outside a view have expired.</summary>
public sealed class ReplicationTests
{
    private static readonly double LeaseWaitSeconds = FailoverTestCluster.LeaseDuration.TotalSeconds * 6 / 5;

    [Fact]
    public void All_nodes_apply_operations_in_the_same_order()
    {
        var cluster = FailoverTestCluster.CreateFormed(3);

        foreach (var node in cluster.Nodes)
        {
            node.SubmitNote($"a{node.Id}");
            node.SubmitNote($"b{node.Id}");
        }

        cluster.Settle();

        AssertNotes(cluster, "a1 a2 a3 b1 b2 b3");
        Assert.All(cluster.Nodes, node => Assert.Equal([1, 2], node.CompletedOperations));
    }

    [Fact]
    public void Operation_submitted_without_quorum_is_applied_once_when_quorum_returns()
    {
        var cluster = FailoverTestCluster.CreateFormed(3);
        cluster.FormViews([1], [2, 3]);

        cluster[1].SubmitNote("late");
        cluster.RunForSeconds(5);
        AssertNotes(cluster, "");
        Assert.Empty(cluster[1].CompletedOperations);
        cluster.FormViews([1, 2, 3]);
        cluster.FormViews([1, 2, 3]);

        AssertNotes(cluster, "late");
        Assert.Equal([1], cluster[1].CompletedOperations);
    }

    [Fact]
    public void Operation_from_a_transitional_view_is_applied_once_if_only_its_sender_saw_it()
    {
        var cluster = FailoverTestCluster.CreateFormed(3);
        cluster[2].SubmitNote("first");
        cluster.Settle();

        cluster[1].SubmitNote("last");
        cluster.InstallTransitionalViews([1], [2, 3]);
        cluster.Settle();
        Assert.Equal("first last", cluster[1].Notes.Text);
        Assert.Empty(cluster[1].CompletedOperations);
        cluster.InstallRegularViews();
        cluster[3].SubmitNote("meanwhile");
        cluster.Settle();
        cluster.FormViews([1, 2, 3]);

        AssertNotes(cluster, "first meanwhile last");
        Assert.Equal([1], cluster[1].CompletedOperations);
    }

    [Fact]
    public void Operation_from_a_transitional_view_is_applied_once_if_all_members_saw_it()
    {
        var cluster = FailoverTestCluster.CreateFormed(3);

        cluster[1].SubmitNote("last");
        cluster.InstallTransitionalViews([1, 2, 3]);
        cluster.Settle();
        cluster.InstallRegularViews();
        cluster.Settle();

        AssertNotes(cluster, "last");
        Assert.Equal([1], cluster[1].CompletedOperations);
    }

    [Fact]
    public void Newest_table_wins_when_partitions_merge()
    {
        var cluster = FailoverTestCluster.CreateFormed(5);
        cluster[1].SubmitNote("all");
        cluster.Settle();
        cluster.FormViews([1, 2], [3, 4, 5]);
        cluster[5].SubmitNote("majority");
        cluster.Settle();
        cluster.FormViews([1, 2, 3], [4, 5]);
        cluster[1].SubmitNote("next");
        cluster.Settle();
        Assert.Equal("all majority next", cluster[2].Notes.Text);
        Assert.Equal("all majority", cluster[4].Notes.Text);

        cluster.FormViews([1, 2, 3, 4, 5]);

        AssertNotes(cluster, "all majority next");
    }

    [Fact]
    public void Restarted_node_adopts_the_table_of_the_other_nodes()
    {
        var cluster = FailoverTestCluster.CreateFormed(3);
        cluster[1].SubmitNote("kept");
        cluster.Settle();

        cluster.FormViews([2, 3]);
        cluster[1].Start();
        cluster.FormViews([1, 2, 3]);
        cluster[1].SubmitNote("new");
        cluster.Settle();

        AssertNotes(cluster, "kept new");
    }

    [Fact]
    public void Lease_wait_ends_six_fifths_of_a_lease_after_the_last_token_of_the_previous_view()
    {
        var cluster = CreateWithTableInUse(3);
        cluster.RunWithoutToken(0.5);

        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(LeaseWaitSeconds - 0.5 - 0.01);
        Assert.False(cluster[1].Replication.EarlierLeasesExpired);
        cluster.RunForSeconds(0.01);

        Assert.True(cluster[1].Replication.EarlierLeasesExpired);
        Assert.True(cluster[2].Replication.EarlierLeasesExpired);
    }

    [Fact]
    public void Member_that_was_partitioned_earlier_does_not_shorten_the_lease_wait()
    {
        var cluster = CreateWithTableInUse(3);
        cluster.FormViews([2, 3]);
        cluster.RunForSeconds(0.5);

        // Node 3's lease may last for one more lease duration. Of the new members, only node 2 has handled a token that recently.
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(LeaseWaitSeconds - 0.01);
        Assert.False(cluster[1].Replication.EarlierLeasesExpired);
        cluster.RunForSeconds(0.01);

        Assert.True(cluster[1].Replication.EarlierLeasesExpired);
    }

    [Fact]
    public void Completed_lease_wait_carries_over_when_all_members_move_to_the_next_view()
    {
        var cluster = CreateWithTableInUse(3);
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(2);
        Assert.True(cluster[1].Replication.EarlierLeasesExpired);

        cluster[3].Start();
        cluster.FormViews([1, 2, 3]);

        Assert.All(cluster.Nodes, node => Assert.True(node.Replication.EarlierLeasesExpired));
    }

    [Fact]
    public void Lease_wait_continues_without_restarting_when_all_members_move_to_the_next_view()
    {
        var cluster = CreateWithTableInUse(3);
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(1);

        cluster[3].Start();
        cluster.FormViews([1, 2, 3]);
        Assert.False(cluster[3].Replication.EarlierLeasesExpired);
        cluster.RunForSeconds(LeaseWaitSeconds - 1);

        Assert.All(cluster.Nodes, node => Assert.True(node.Replication.EarlierLeasesExpired));
    }

    [Fact]
    public void Lease_wait_completes_after_a_join_and_a_further_view_change()
    {
        var cluster = CreateWithTableInUse(3);
        cluster.FormViews([1, 2]);
        cluster[3].Start();
        cluster.FormViews([1, 2, 3]);

        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(10);

        Assert.All(cluster.Nodes, node => Assert.True(node.Replication.EarlierLeasesExpired));
    }

    [Fact]
    public void Lease_wait_starts_again_when_a_member_is_lost()
    {
        var cluster = CreateWithTableInUse(5);

        cluster.FormViews([1, 2, 3, 4]);

        Assert.False(cluster[1].Replication.EarlierLeasesExpired);
        cluster.RunForSeconds(LeaseWaitSeconds - 0.01);
        Assert.False(cluster[1].Replication.EarlierLeasesExpired);
    }

    [Fact]
    public void Lease_wait_counts_from_the_moment_an_existing_view_gains_quorum()
    {
        var cluster = CreateWithTableInUse(4);
        cluster.FormViews([1, 2], [3, 4]);
        cluster.RunForSeconds(10);

        cluster.SetQuorumState(1, isQuorate: true);
        cluster.RunForSeconds(LeaseWaitSeconds - 0.01);
        Assert.Equal((true, false), (cluster[1].Replication.IsPrimary, cluster[1].Replication.EarlierLeasesExpired));
        cluster.RunForSeconds(0.01);

        Assert.True(cluster[1].Replication.EarlierLeasesExpired);
    }

    [Fact]
    public void Lease_counts_from_the_forwarding_of_the_last_token_that_returned()
    {
        var cluster = CreateWithTableInUse(3);
        var until = cluster[1].Replication.LeaseExpiresAt;
        Assert.Equal(FailoverTestCluster.LeaseDuration - TimeSpan.FromMilliseconds(10), until - cluster.Now);

        cluster.FormViews([1], [2, 3]);
        cluster.RunForSeconds(1);

        Assert.Equal(until, cluster[1].Replication.LeaseExpiresAt);
        Assert.True(cluster[2].Replication.LeaseExpiresAt > until);
    }

    [Fact]
    public void No_lease_is_reported_before_the_token_has_returned()
    {
        var cluster = new FailoverTestCluster(3, "web");
        cluster.FormViews([1, 2, 3]);
        Assert.Null(cluster[1].ReportedLeaseEnd);

        var forwardedAt = cluster.Now;
        cluster.RotateToken();

        Assert.Equal(forwardedAt + FailoverTestCluster.LeaseDuration, cluster[1].ReportedLeaseEnd);
    }

    [Fact]
    public void No_messages_are_sent_while_no_table_is_in_use()
    {
        var cluster = FailoverTestCluster.CreateFormed(3);
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(5);
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(5);

        Assert.Equal(0, cluster.MessageCount);
        Assert.All(cluster.Nodes, node => Assert.Equal(default, node.Replication.Position));
    }

    /// <summary>Creates a cluster at rest whose table is not empty.</summary>
    private static FailoverTestCluster CreateWithTableInUse(int nodes)
    {
        var cluster = FailoverTestCluster.CreateFormed(nodes);
        cluster[1].SubmitNote("used");
        cluster.RunForSeconds(2);
        Assert.All(cluster.Nodes, node => Assert.True(node.Replication.EarlierLeasesExpired));
        return cluster;
    }

    private static void AssertNotes(FailoverTestCluster cluster, string expected) =>
        Assert.All(cluster.Nodes, node => Assert.Equal(expected, node.Notes.Text));
}

namespace Membership.Failover.Tests;

/// <summary>Tests a replicated table across view changes, and the wait until the leases of all nodes outside a view have expired.</summary>
public sealed class ReplicationTests
{
    private static readonly double ClearAfter = Cluster.Lease.TotalSeconds * 6 / 5;

    [Fact]
    public void Operations_come_in_one_order_everywhere()
    {
        var cluster = Cluster.Formed(3, rules: 0);

        foreach (var machine in cluster.Machines)
        {
            machine.Note($"a{machine.Id}");
            machine.Note($"b{machine.Id}");
        }

        cluster.Settle();

        AssertNotes(cluster, "a1 a2 a3 b1 b2 b3");
        Assert.All(cluster.Machines, machine => Assert.Equal([1, 2], machine.Done));
    }

    [Fact]
    public void What_is_said_without_quorum_is_applied_once_when_there_is_one()
    {
        var cluster = Cluster.Formed(3, rules: 0);
        cluster.Views([1], [2, 3]);

        cluster[1].Note("late");
        cluster.Run(5);
        AssertNotes(cluster, "");
        Assert.Empty(cluster[1].Done);
        cluster.Views([1, 2, 3]);
        cluster.Views([1, 2, 3]);

        AssertNotes(cluster, "late");
        Assert.Equal([1], cluster[1].Done);
    }

    [Fact]
    public void What_was_ordered_as_the_view_ended_is_applied_once_though_the_others_did_not_see_it()
    {
        var cluster = Cluster.Formed(3, rules: 0);
        cluster[2].Note("first");
        cluster.Settle();

        cluster[1].Note("last");
        cluster.Part([1], [2, 3]);
        cluster.Settle();
        Assert.Equal("first last", cluster[1].Notes.Text);
        Assert.Empty(cluster[1].Done);
        cluster.Install();
        cluster[3].Note("meanwhile");
        cluster.Settle();
        cluster.Views([1, 2, 3]);

        AssertNotes(cluster, "first meanwhile last");
        Assert.Equal([1], cluster[1].Done);
    }

    [Fact]
    public void What_was_ordered_as_the_view_ended_is_applied_once_where_all_saw_it()
    {
        var cluster = Cluster.Formed(3, rules: 0);

        cluster[1].Note("last");
        cluster.Part([1, 2, 3]);
        cluster.Settle();
        cluster.Install();
        cluster.Settle();

        AssertNotes(cluster, "last");
        Assert.Equal([1], cluster[1].Done);
    }

    [Fact]
    public void The_newest_table_wins_when_sides_meet()
    {
        var cluster = Cluster.Formed(5, rules: 0);
        cluster[1].Note("all");
        cluster.Settle();
        cluster.Views([1, 2], [3, 4, 5]);
        cluster[5].Note("majority");
        cluster.Settle();
        cluster.Views([1, 2, 3], [4, 5]);
        cluster[1].Note("next");
        cluster.Settle();
        Assert.Equal("all majority next", cluster[2].Notes.Text);
        Assert.Equal("all majority", cluster[4].Notes.Text);

        cluster.Views([1, 2, 3, 4, 5]);

        AssertNotes(cluster, "all majority next");
    }

    [Fact]
    public void A_node_that_starts_with_nothing_takes_the_table_of_the_others()
    {
        var cluster = Cluster.Formed(3, rules: 0);
        cluster[1].Note("kept");
        cluster.Settle();

        cluster.Views([2, 3]);
        cluster[1].Start();
        cluster.Views([1, 2, 3]);
        cluster[1].Note("new");
        cluster.Settle();

        AssertNotes(cluster, "kept new");
    }

    [Fact]
    public void A_view_is_clear_six_fifths_of_a_lease_after_the_last_token_before_it()
    {
        var cluster = Used(3);
        cluster.RunWithoutToken(0.5);

        cluster.Views([1, 2]);
        cluster.Run(ClearAfter - 0.5 - 0.01);
        Assert.False(cluster[1].Replication.EarlierLeasesExpired);
        cluster.Run(0.01);

        Assert.True(cluster[1].Replication.EarlierLeasesExpired);
        Assert.True(cluster[2].Replication.EarlierLeasesExpired);
    }

    [Fact]
    public void A_member_that_was_cut_off_earlier_does_not_make_a_view_clear_too_soon()
    {
        var cluster = Used(3);
        cluster.Views([2, 3]);
        cluster.Run(0.5);

        // Node 3's lease may last for one more lease duration. Of the new members, only node 2 has handled a token that recently.
        cluster.Views([1, 2]);
        cluster.Run(ClearAfter - 0.01);
        Assert.False(cluster[1].Replication.EarlierLeasesExpired);
        cluster.Run(0.01);

        Assert.True(cluster[1].Replication.EarlierLeasesExpired);
    }

    [Fact]
    public void A_clear_view_stays_clear_when_all_its_members_go_over_together()
    {
        var cluster = Used(3);
        cluster.Views([1, 2]);
        cluster.Run(2);
        Assert.True(cluster[1].Replication.EarlierLeasesExpired);

        cluster[3].Start();
        cluster.Views([1, 2, 3]);

        Assert.All(cluster.Machines, machine => Assert.True(machine.Replication.EarlierLeasesExpired));
    }

    [Fact]
    public void Members_that_go_over_together_count_on_from_where_they_were()
    {
        var cluster = Used(3);
        cluster.Views([1, 2]);
        cluster.Run(1);

        cluster[3].Start();
        cluster.Views([1, 2, 3]);
        Assert.False(cluster[3].Replication.EarlierLeasesExpired);
        cluster.Run(ClearAfter - 1);

        Assert.All(cluster.Machines, machine => Assert.True(machine.Replication.EarlierLeasesExpired));
    }

    [Fact]
    public void A_view_that_was_joined_before_it_was_clear_becomes_clear_after_another_change()
    {
        var cluster = Used(3);
        cluster.Views([1, 2]);
        cluster[3].Start();
        cluster.Views([1, 2, 3]);

        cluster.Views([1, 2, 3]);
        cluster.Run(10);

        Assert.All(cluster.Machines, machine => Assert.True(machine.Replication.EarlierLeasesExpired));
    }

    [Fact]
    public void A_clear_view_is_not_carried_over_when_a_member_was_lost()
    {
        var cluster = Used(5);

        cluster.Views([1, 2, 3, 4]);

        Assert.False(cluster[1].Replication.EarlierLeasesExpired);
        cluster.Run(ClearAfter - 0.01);
        Assert.False(cluster[1].Replication.EarlierLeasesExpired);
    }

    [Fact]
    public void Where_quorum_is_gained_in_a_running_view_its_members_count_from_then()
    {
        var cluster = Used(4);
        cluster.Views([1, 2], [3, 4]);
        cluster.Run(10);

        cluster.Judge(1, isQuorate: true);
        cluster.Run(ClearAfter - 0.01);
        Assert.Equal((true, false), (cluster[1].Replication.IsPrimary, cluster[1].Replication.EarlierLeasesExpired));
        cluster.Run(0.01);

        Assert.True(cluster[1].Replication.EarlierLeasesExpired);
    }

    [Fact]
    public void A_lease_ends_a_lease_after_the_hand_over_of_the_last_token_that_came_back()
    {
        var cluster = Used(3);
        var until = cluster[1].Replication.LeaseExpiresAt;
        Assert.Equal(Cluster.Lease - TimeSpan.FromMilliseconds(10), until - cluster.Now);

        cluster.Views([1], [2, 3]);
        cluster.Run(1);

        Assert.Equal(until, cluster[1].Replication.LeaseExpiresAt);
        Assert.True(cluster[2].Replication.LeaseExpiresAt > until);
    }

    [Fact]
    public void Nobody_sends_anything_while_no_table_is_used()
    {
        var cluster = Cluster.Formed(3, rules: 0);
        cluster.Views([1, 2]);
        cluster.Run(5);
        cluster.Views([1, 2, 3]);
        cluster.Run(5);

        Assert.Equal(0, cluster.Messages);
        Assert.All(cluster.Machines, machine => Assert.Equal(default, machine.Replication.Position));
    }

    /// <summary>Creates a cluster at rest whose table is not empty.</summary>
    private static Cluster Used(int nodes)
    {
        var cluster = Cluster.Formed(nodes);
        cluster[1].Note("used");
        cluster.Run(2);
        Assert.All(cluster.Machines, machine => Assert.True(machine.Replication.EarlierLeasesExpired));
        return cluster;
    }

    private static void AssertNotes(Cluster cluster, string expected) => Assert.All(cluster.Machines, machine => Assert.Equal(expected, machine.Notes.Text));
}

using Membership.Links;

namespace Membership.Failover.Tests;

/// <summary>Tests which resource state survives a restart of the whole cluster.</summary>
public sealed class PersistenceTests
{
    [Fact]
    public void Operator_commands_survive_a_restart_of_all_nodes()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "web prefer=1; db prefer=2; log prefer=3; mail prefer=3");
        cluster.ActOnResource("web", ResourceAction.Stop);
        cluster.ActOnResource("db", ResourceAction.Move, 3);
        cluster.ActOnResource("log", ResourceAction.Stop);
        cluster.ActOnResource("log", ResourceAction.Hold);
        cluster.SetStandby(1);

        RestartAll(cluster);

        Assert.Equal(
            "web stopped: an operator stopped it; db@3 running; "
            + "log stopped: it is on hold: the cluster does not start, stop or move it; mail@3 running",
            cluster.ResourceStatesText);
        Assert.Equal([new NodeId(1)], cluster[2].Failover.State.Standby);
    }

    [Theory]
    [InlineData(3, "web@3 running")]
    [InlineData(2, "web@1 running")]
    public void Move_survives_a_full_restart_only_if_its_target_is_in_the_first_quorate_view(int secondToStart, string expected)
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "web prefer=1");
        cluster.ActOnResource("web", ResourceAction.Move, 3);

        foreach (var node in cluster.Nodes) node.Start();
        cluster.FormViews([1, secondToStart]);
        cluster.RunForSeconds(2);
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(2);

        Assert.Equal(expected, cluster.ResourceStatesText);
    }

    [Fact]
    public void Newest_command_wins_after_a_full_restart_although_one_node_missed_it()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "web prefer=1");
        cluster.ActOnResource("web", ResourceAction.Stop);
        cluster.FormViews([2, 3]);
        cluster.ActOnResource("web", ResourceAction.Start);
        cluster.RunForSeconds(2);

        RestartAll(cluster);

        Assert.Equal("web@1 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Rejoining_node_adopts_the_current_table_of_the_other_nodes()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "web prefer=1; db prefer=1 failback=always");
        cluster.FormViews([2, 3]);
        cluster.RunForSeconds(2);

        cluster[1].Start();
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(2);

        Assert.Equal("web@2 running; db@1 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Table_restored_from_disk_does_not_replace_the_table_of_running_nodes()
    {
        var cluster = new FailoverTestCluster(3, "web prefer=1 restarts=0 failback=always");
        cluster[1].FailingResources.Add("web");
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(2);
        cluster[1].FailingResources.Clear();
        cluster.SetStandby(3);   // the last operation, so node 3's disk record has the same log position as the others' tables

        cluster[3].Start();
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(2);

        Assert.Equal("web@2 running", cluster.ResourceStatesText);   // the failure on node 1 is still known
    }

    [Fact]
    public void Active_resources_section_stays_until_all_configuration_files_match_again()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "web prefer=1");

        cluster[2].Resources = ResourceSpecParser.Parse("web prefer=2; new");
        RestartAll(cluster);
        Assert.Equal("web@1 running", cluster.ResourceStatesText);

        cluster[1].Resources = cluster[3].Resources = cluster[2].Resources;
        RestartAll(cluster);
        Assert.Equal("web@2 running; new@1 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Exclusive_resource_still_waits_for_its_owner_after_the_other_nodes_restart()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db prefer=3 exclusive; web prefer=3");

        cluster.FormViews([], [3]);   // nodes 1 and 2 lose power, and node 3 keeps running alone
        foreach (var id in new[] { 1, 2 }) cluster[id].Start();
        cluster.FormViews([1, 2], [3]);
        cluster.RunForSeconds(2);
        Assert.Contains("db blocked: it was on node 3, which is absent", cluster.ResourceStatesText, StringComparison.Ordinal);

        cluster.SubmitOperatorCommand(new Operation.ConfirmDown(new NodeId(3)));
        Assert.Contains("db@1 running", cluster.ResourceStatesText, StringComparison.Ordinal);
    }

    [Fact]
    public void Operator_command_is_not_acknowledged_before_it_is_on_disk()
    {
        var cluster = FailoverTestCluster.CreateFormed(1, "web");
        var done = cluster[1].AcknowledgedOperations.Count;
        cluster[1].HasHungDisk = true;

        cluster.ActOnResource("web", ResourceAction.Stop);
        Assert.Equal("web stopped: an operator stopped it", cluster.ResourceStatesText);
        Assert.Equal(done, cluster[1].AcknowledgedOperations.Count);
    }

    /// <summary>
    /// A single node that has persisted the command could be partitioned in the next moment, while the other nodes restart.
    /// </summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Operator_command_is_acknowledged_only_once_a_majority_has_persisted_it(bool inTransitionalView)
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "web");
        cluster[2].HasHungDisk = cluster[3].HasHungDisk = true;
        var first = SubmitStop(cluster, inTransitionalView);
        Assert.Equal("web stopped: an operator stopped it", cluster.ResourceStatesText);
        Assert.DoesNotContain(first, cluster[1].AcknowledgedOperations);

        cluster = FailoverTestCluster.CreateFormed(3, "web");
        cluster[3].HasHungDisk = true;
        Assert.Contains(SubmitStop(cluster, inTransitionalView), cluster[1].AcknowledgedOperations);
    }

    [Fact]
    public void Survivor_of_a_pair_starts_an_exclusive_resource_once_its_peer_is_confirmed_down()
    {
        var cluster = new FailoverTestCluster(2, "db prefer=1 exclusive", quorateAloneCount: 2);
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(2);
        Assert.Equal("db@1 running", cluster.ResourceStatesText);

        cluster.FormViews([2]);
        cluster.RunForSeconds(60);
        Assert.Contains("db blocked", cluster.ResourceStatesText, StringComparison.Ordinal);

        cluster.SubmitOperatorCommand(new Operation.ConfirmDown(new NodeId(1)));
        cluster.RunForSeconds(0.1);
        Assert.Equal("db@2 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void After_a_merge_commands_from_the_partition_with_the_latest_witness_grant_win()
    {
        var cluster = FailoverTestCluster.CreateFormed(2, "web");
        var rings = cluster.RingSequence;
        cluster.RingSequence += 2000;   // a restarted node skips all ring sequences that may have been used
        cluster.FormViews([1]);
        cluster.SetQuorumState(1, isQuorate: true, grant: 1, minimumEra: cluster.RingSequence);
        cluster.ActOnResource("web", ResourceAction.Stop);
        cluster.RingSequence = rings + 1;
        cluster.FormViews([2]);
        cluster.SetQuorumState(2, isQuorate: true, grant: 2, minimumEra: rings + 2016);
        cluster.ActOnResource("web", ResourceAction.Stop);
        cluster.ActOnResource("web", ResourceAction.Start);
        cluster.RunForSeconds(2);

        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(2);

        Assert.Equal("web@2 running", cluster.ResourceStatesText);
    }

    /// <summary>
    /// Submits a stop command that is ordered either in the regular view or in the transitional view, and returns its operation number.
    /// </summary>
    private static ulong SubmitStop(FailoverTestCluster cluster, bool inTransitionalView)
    {
        var number = cluster[1].SubmitOperatorCommand(new Operation.ResourceCommand("web", ResourceAction.Stop, default));
        if (inTransitionalView) cluster.InstallTransitionalViews([1, 2, 3]);
        cluster.Settle();
        if (inTransitionalView) cluster.InstallRegularViews();
        cluster.Settle();
        return number;
    }

    private static void RestartAll(FailoverTestCluster cluster)
    {
        foreach (var node in cluster.Nodes) node.Start();
        cluster.FormViews([.. Enumerable.Range(1, cluster.Nodes.Count)]);
        cluster.RunForSeconds(2);
    }
}

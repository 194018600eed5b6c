using Membership.KeeperContract;
using Membership.Links;

namespace Membership.Failover.Tests;

/// <summary>Tests how placement, the status and forecasts use the members' reports of what they could not start.</summary>
public sealed class ReadinessTests
{
    private const string Group = "ip type=ip prefer=1,2,3; web type=systemd with=ip";

    [Fact]
    public void Group_fails_over_to_a_node_that_is_ready_for_all_of_it()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, Group);
        SetNotReady(cluster, 2, "web");

        cluster.FormViews([2, 3]);
        cluster.RunForSeconds(5);

        Assert.Equal("ip@3 running; web@3 running", cluster.ResourceStatesText);
        Assert.Equal([new NotReadyNode(new NodeId(2), NotReadyCause.UnitMissing)], cluster.StatusOf("web").NotReady);
        Assert.Equal(
            "web is not ready on node 2: its systemd unit is not installed", Assert.Single(cluster.StatusOf("ip").Obstacles).Reason);
    }

    [Fact]
    public void Missing_secret_is_reported()
    {
        var cluster = new FailoverTestCluster(3, Group);
        cluster.FormViews([1, 2, 3]);

        cluster[2].ReportNotReady([new("web", NotReadyCause.SecretMissing)]);
        cluster.RunForSeconds(2);

        Assert.Single(cluster.StatusOf("web").NotReady);
    }

    [Fact]
    public void Node_that_is_not_ready_is_tried_as_a_last_resort()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, Group);
        SetNotReady(cluster, 2, "web");
        SetNotReady(cluster, 3, "web");

        cluster.FormViews([2, 3]);
        cluster.RunForSeconds(5);

        Assert.Equal("ip@2 running; web@2 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Running_resource_stays_when_its_own_node_stops_being_ready()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, Group);
        cluster.KeeperActionLog.Clear();

        SetNotReady(cluster, 1, "web");

        Assert.Empty(cluster.KeeperActionLog);
        Assert.Empty(cluster.StatusOf("web").NotReady);
    }

    [Fact]
    public void Failback_waits_until_the_preferred_node_is_ready()
    {
        var cluster = FailoverTestCluster.CreateFormed(2, "web type=systemd prefer=1 failback=always");
        cluster.SetStandby(1);
        SetNotReady(cluster, 1, "web");
        cluster.SetStandby(1, isOn: false);
        cluster.RunForSeconds(1);
        Assert.Equal("web@2 running", cluster.ResourceStatesText);

        SetNotReady(cluster, 1);

        Assert.Equal("web@1 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Findings_from_a_primary_view_and_from_a_partition_reach_the_table()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, Group);
        SetNotReady(cluster, 3, "web");
        cluster.RunForSeconds(1);
        Assert.Single(cluster.StatusOf("web").NotReady);

        cluster.FormViews([1, 2], [3]);
        SetNotReady(cluster, 3, "ip");
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(1);
        Assert.Equal((1, 0), (cluster.StatusOf("ip").NotReady.Count, cluster.StatusOf("web").NotReady.Count));
    }

    [Fact]
    public void Forecast_counts_a_node_that_is_not_ready_as_unable()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, Group);
        var quorum = cluster.CreateQuorumState(cluster[1], cluster[1].View);
        SetNotReady(cluster, 2, "web");
        Assert.Empty(cluster[1].Failover.Forecast!.Without([new NodeId(1)], quorum));

        SetNotReady(cluster, 3, "web");

        Assert.Equal([new LostService("web", NeedsOperator: false)], cluster[1].Failover.Forecast!.Without([new NodeId(1)], quorum));
    }

    [Fact]
    public void Forecast_moves_the_group_of_an_address_that_loses_its_carrier()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, $"{Group}; mail prefer=1");
        SetNotReady(cluster, 2, "web");
        NodeId[] members = [new(1), new(2), new(3)];

        var (state, _) = cluster[1].Failover.Forecast!.After(
            members, cluster.CreateQuorumState(cluster[1], cluster[1].View), [],
            withoutCarrier: members.Take(1).ToLookup(node => node, _ => "ip"));

        Assert.Equal([members[2], members[2], members[0]], state.Resources.Select(resource => resource.Owner));
    }

    [Fact]
    public void Forecast_of_new_settings_ignores_the_reports_and_failures_of_the_old_ones()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "job run=slep prefer=1,2,3 restarts=0");
        foreach (var node in (int[])[1, 2, 3]) SetNotReady(cluster, node, "job");
        cluster[2].ResourcesThatHangOnStart.Add("job");
        cluster[1].FailResource("job");
        cluster.RunForSeconds(1);
        Assert.Equal("job@2 starting", cluster.ResourceStatesText);

        Assert.Equal((ResourceState.Running, 0), Predict("job run=sleep prefer=1,2,3 restarts=0", static job => job.NotReady.Count));
        Assert.Equal((ResourceState.Running, 0), Predict("job run=sleep only=1 restarts=0", static job => job.Failures.Count));
        Assert.NotEqual(0, Predict("job run=slep prefer=3,2,1 restarts=0", static job => job.NotReady.Count).Count);

        (ResourceState State, int Count) Predict(string file, Func<ResourceStatus, int> count)
        {
            // Not null: there are resources.
            var job = cluster[1].Failover.Forecast!.After(
                [.. cluster.Nodes.Select(static node => node.Id)], cluster.CreateQuorumState(cluster[1], cluster[1].View), [],
                ResourceSpecParser.Parse(file)).State.Resources[0];
            return (job.State, count(job));
        }
    }

    private static void SetNotReady(FailoverTestCluster cluster, int node, params string[] names)
    {
        cluster[node].ReportNotReady([.. names.Select(name => new NotReadyResource(name, NotReadyCause.UnitMissing))]);
        cluster.RunForSeconds(1);
    }
}

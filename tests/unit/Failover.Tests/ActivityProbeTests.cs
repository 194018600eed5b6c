using Membership.Links;

namespace Membership.Failover.Tests;

/// <summary>Tests when the keepers probe for copies that the cluster did not start, and which starts wait for a probe.</summary>
public sealed class ActivityProbeTests
{
    private const string Db = "db type=script exclusive prefer=1";

    [Theory]
    [InlineData("type=systemd", 120)]
    [InlineData("type=ip", 120)]
    [InlineData("type=script exclusive", 20)]
    [InlineData("type=script", 2)]
    [InlineData("type=process exclusive", 0)]
    [InlineData("type=consumer exclusive", 0)]
    public void Probe_interval_depends_on_the_type_and_on_exclusivity(string options, int probesInTwentyMinutes)
    {
        var cluster = FailoverTestCluster.CreateFormed(2, $"db prefer=1 {options}");
        foreach (var node in cluster.Nodes) node.ProbedResources.Clear();

        cluster.RunForSeconds(1200);

        Assert.Equal(probesInTwentyMinutes, cluster[2].ProbedResources.Count);
        Assert.Empty(cluster[1].ProbedResources);   // its keeper holds the resource
    }

    [Fact]
    public void Held_resource_is_probed_every_ten_seconds()
    {
        var cluster = FailoverTestCluster.CreateFormed(2, "db type=script prefer=1");
        cluster.ActOnResource("db", ResourceAction.Hold);
        cluster.RunForSeconds(15);
        cluster[2].ProbedResources.Clear();

        cluster.RunForSeconds(60);

        Assert.Equal(6, cluster[2].ProbedResources.Count);
    }

    [Fact]
    public void Probes_that_find_nothing_new_send_no_messages()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db type=systemd exclusive");
        var before = cluster.MessageCount;

        cluster.RunForSeconds(60);

        Assert.Equal(before, cluster.MessageCount);
    }

    [Fact]
    public void Added_exclusive_resource_is_adopted_where_it_already_runs()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "web");
        cluster[2].StartByHand("db");

        cluster.ReloadResources($"web; {Db}");
        cluster.RunForSeconds(1);

        Assert.Equal("web@1 running; db@2 running", cluster.ResourceStatesText);
        Assert.Equal(["2 starts db"], cluster.KeeperActionLog);
    }

    [Fact]
    public void Added_exclusive_resource_waits_for_an_absent_node_without_fencing_it()
    {
        var cluster = FencingTests.CreateWithFenceDevices(3, "web");
        cluster.FormViews([1, 2]);

        cluster.ReloadResources($"web; {Db}");
        cluster.RunForSeconds(60);

        cluster.AssertBlocked("db", ReasonCodes.NotProbed);
        Assert.Equal([new NodeId(3)], cluster.StatusOf("db").AwaitedProbes);
        Assert.Empty(cluster.FenceDevices.PowerCommands);
    }

    [Theory]
    [InlineData("db type=script prefer=1")]
    [InlineData("db type=process exclusive prefer=1")]
    [InlineData("db type=script exclusive only=1,2 prefer=1")]
    public void Added_resource_does_not_wait_for_an_absent_node_whose_probe_would_not_matter(string resource)
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "web");
        cluster.FormViews([1, 2]);

        cluster.ReloadResources($"web; {resource}");
        cluster.RunForSeconds(2);

        Assert.Equal("web@1 running; db@1 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Hanging_probe_blocks_the_first_start_until_a_probe_succeeds()
    {
        var cluster = new FailoverTestCluster(3, Db);
        cluster[3].ResourcesWithHangingProbe.Add("db");
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(60);
        cluster.AssertBlocked("db", ReasonCodes.NotProbed);
        Assert.Contains("node 3", cluster.StatusOf("db").Reason.ToString(), StringComparison.Ordinal);

        cluster[3].ResourcesWithHangingProbe.Clear();
        cluster.RunForSeconds(11);

        Assert.Equal("db@1 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Ordinary_failover_needs_no_new_probe()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, Db);
        cluster[2].DelaysProbeResults = cluster[3].DelaysProbeResults = true;

        cluster.FormViews([2, 3]);
        cluster.ConfirmDown(1);
        cluster.RunForSeconds(1.1);

        Assert.Equal("db@2 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Probe_result_from_before_a_start_and_stop_is_ignored()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db type=systemd exclusive prefer=1");
        cluster.ActOnResource("db", ResourceAction.Stop);
        cluster.RunForSeconds(1);
        cluster[1].StartByHand("db");
        cluster[1].DelaysProbeResults = true;
        cluster.RunForSeconds(11);
        cluster.ActOnResource("db", ResourceAction.Start);
        cluster.ActOnResource("db", ResourceAction.Stop);

        cluster[1].FinishProbe();
        cluster.Settle();

        Assert.Equal(ResourceState.Stopped, cluster.StatusOf("db").State);
    }

    [Fact]
    public void Failed_probe_does_not_clear_a_copy_that_an_earlier_probe_found()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db type=script exclusive prefer=1");
        cluster[3].StartByHand("db");
        cluster.RunForSeconds(61);

        cluster[3].ResourcesWithHangingProbe.Add("db");
        cluster.RunForSeconds(130);

        Assert.Equal([new NodeId(3)], cluster.StatusOf("db").UnmanagedOn);
    }

    [Fact]
    public void Unmanaged_copy_on_an_absent_node_is_remembered_across_a_full_restart()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db type=script exclusive prefer=1");
        cluster[3].StartByHand("db");
        cluster.RunForSeconds(61);

        cluster[1].Start();
        cluster[2].Start();
        cluster.FormViews([1, 2], [3]);
        cluster.RunForSeconds(30);

        cluster.AssertBlocked("db", ReasonCodes.Unmanaged);
    }
}

namespace Membership.Failover.Tests;

/// <summary>Tests probes that exclude a node exactly while they fail there.</summary>
public sealed class RequiredProbeTests
{
    private static readonly string Fails = ResourceSpecParser.FormatRequiredProbe("/bin/check"), Passes = ResourceProbe.FormatPass(Fails);

    [Fact]
    public void Resource_follows_each_result_at_once_and_runs_nowhere_while_all_fail()
    {
        var cluster = CreatePair("web prefer=1 failback=always required=/bin/check; mail with=web");

        Report(cluster, 1, Fails);
        Assert.Equal("web@2 running; mail@2 running", cluster.ResourceStatesText);
        Report(cluster, 2, Fails);
        cluster.RunForSeconds(300);
        Assert.DoesNotContain("running", cluster.ResourceStatesText, StringComparison.Ordinal);
        Report(cluster, 2, Passes);
        Assert.Equal("web@2 running; mail@2 running", cluster.ResourceStatesText);
        Report(cluster, 1, Passes);
        Assert.Equal("web@1 running; mail@1 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void First_start_waits_for_the_result_of_the_preferred_node()
    {
        var cluster = FailoverTestCluster.CreateFormed(2, "web prefer=1 required=/bin/check");

        Report(cluster, 2, Passes);
        cluster.RunForSeconds(10);
        Assert.DoesNotContain("running", cluster.ResourceStatesText, StringComparison.Ordinal);
        Report(cluster, 1, Passes);
        Assert.Equal("web@1 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Missing_result_neither_stops_a_resource_nor_attracts_it()
    {
        var cluster = CreatePair("web prefer=1 failback=always required=/bin/check");

        Report(cluster, 1);
        cluster.RunForSeconds(10);
        Assert.Equal("web@1 running", cluster.ResourceStatesText);
        Report(cluster, 1, Fails);
        Report(cluster, 1);
        cluster.RunForSeconds(10);
        Assert.Equal("web@2 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Probe_of_the_first_address_stops_its_whole_set()
    {
        var cluster = CreatePair("web type=ip prefer=1 required=/bin/check; second type=ip same=web");

        Report(cluster, 2, Fails);
        Report(cluster, 1, Fails);

        Assert.DoesNotContain("running", cluster.ResourceStatesText, StringComparison.Ordinal);
    }

    [Fact]
    public void Set_with_a_member_that_fails_everywhere_still_follows_the_probe_of_another()
    {
        var cluster = CreatePair("web type=ip prefer=1; probed type=ip same=web required=/bin/check; broken type=ip same=web restarts=0");
        cluster.RunForSeconds(30);
        cluster[2].FailingResources.Add("broken");
        cluster[1].FailResource("broken");
        cluster.RunForSeconds(5);
        var owner = cluster.StatusOf("web").Owner!.Value.Value;

        Report(cluster, owner, Fails);

        Assert.Contains($"probed@{3 - owner} running", cluster.ResourceStatesText, StringComparison.Ordinal);
    }

    [Fact]
    public void Results_outlast_a_change_of_the_view()
    {
        var cluster = CreatePair("web prefer=1 failback=always required=/bin/check");
        Report(cluster, 1, Fails);

        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(10);

        Assert.Equal("web@2 running", cluster.ResourceStatesText);
    }

    /// <summary>Waits for much less than the time for which an ordinary probe must be stable.</summary>
    private static void Report(FailoverTestCluster cluster, ushort node, params string[] results)
    {
        cluster[node].FailProbes(results);
        cluster.RunForSeconds(1);
    }

    private static FailoverTestCluster CreatePair(string resources)
    {
        var cluster = FailoverTestCluster.CreateFormed(2, resources);
        Report(cluster, 1, Passes);
        Report(cluster, 2, Passes);
        Assert.StartsWith("web@1 running", cluster.ResourceStatesText, StringComparison.Ordinal);
        return cluster;
    }
}

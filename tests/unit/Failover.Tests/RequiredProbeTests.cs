namespace Membership.Failover.Tests;

/// <summary>Tests probes that exclude a node exactly while they fail there.</summary>
public sealed class RequiredProbeTests
{
    private static readonly string Fails = ResourceSpecParser.FormatRequiredProbe("/bin/check"), Passes = ResourceProbe.FormatPass(Fails);

    [Fact]
    public void Resource_follows_each_result_at_once_and_runs_nowhere_while_all_fail()
    {
        var cluster = CreatePair("web prefer=1 failback=always required=/bin/check; mail with=web");

        cluster[1].FailProbes(Fails);
        Assert.Equal("web@2 running; mail@2 running", cluster.ResourceStatesText);
        cluster[2].FailProbes(Fails);
        cluster.RunForSeconds(300);
        Assert.DoesNotContain("running", cluster.ResourceStatesText, StringComparison.Ordinal);
        cluster[2].FailProbes(Passes);
        Assert.Equal("web@2 running; mail@2 running", cluster.ResourceStatesText);
        cluster[1].FailProbes(Passes);
        Assert.Equal("web@1 running; mail@1 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void First_start_waits_for_the_result_of_the_preferred_node()
    {
        var cluster = FailoverTestCluster.CreateFormed(2, "web prefer=1 required=/bin/check");

        cluster[2].FailProbes(Passes);
        cluster.RunForSeconds(10);
        Assert.DoesNotContain("running", cluster.ResourceStatesText, StringComparison.Ordinal);
        cluster[1].FailProbes(Passes);
        Assert.Equal("web@1 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Missing_result_neither_stops_a_resource_nor_attracts_it()
    {
        var cluster = CreatePair("web prefer=1 failback=always required=/bin/check");

        cluster[1].FailProbes();
        cluster.RunForSeconds(10);
        Assert.Equal("web@1 running", cluster.ResourceStatesText);
        cluster[1].FailProbes(Fails);
        cluster[1].FailProbes();
        cluster.RunForSeconds(10);
        Assert.Equal("web@2 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Results_outlast_a_change_of_the_view()
    {
        var cluster = CreatePair("web prefer=1 failback=always required=/bin/check");
        cluster[1].FailProbes(Fails);

        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(10);

        Assert.Equal("web@2 running", cluster.ResourceStatesText);
    }

    private static FailoverTestCluster CreatePair(string resources)
    {
        var cluster = FailoverTestCluster.CreateFormed(2, resources);
        cluster[1].FailProbes(Passes);
        cluster[2].FailProbes(Passes);
        cluster.RunForSeconds(2);
        Assert.StartsWith("web@1 running", cluster.ResourceStatesText, StringComparison.Ordinal);
        return cluster;
    }
}

using Membership.Daemon.Keeper;
using Membership.Failover;
using Membership.Failover.Tests;
using Membership.KeeperContract;

namespace Membership.Daemon.Tests.Keeper;

/// <summary>Derives the keepers' gates from the real resource table.</summary>
public sealed class UnitGatePublisherTests
{
    private const string Db = "db exclusive unit=db prefer=1";

    [Fact]
    public void Exclusive_unit_has_a_gate_on_every_node_and_no_exception()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, $"{Db} only=1,2; web unit=web only=1,2");

        Assert.Equal([new("db", true, true), new ClusterUnit("web", false, true)], CreateCommand(cluster[2]).Units);
        Assert.Equal([new ClusterUnit("db", true, false)], CreateCommand(cluster[3]).Units);
        Assert.Equal("- - -", DescribeExceptions(cluster));
    }

    [Theory]
    [InlineData("/srv/files", "srv-files.mount")]
    [InlineData("/srv/my-dätä/", @"srv-my\x2dd\xc3\xa4t\xc3\xa4.mount")]
    [InlineData("/.a/.b", @"\x2ea-.b.mount")]
    public void Mount_unit_of_an_exclusive_mount_has_a_gate_where_the_resource_may_run(string path, string unit)
    {
        var cluster = FailoverTestCluster.CreateFormed(3, $"disk exclusive device=/dev/a:{path} only=1,2; other device=/dev/b:/mnt");

        Assert.Equal([new ClusterUnit(unit, true, true)], CreateCommand(cluster[2]).Units);
        Assert.Empty(CreateCommand(cluster[3]).Units);
    }

    [Fact]
    public void Resource_that_may_run_on_a_node_decides_about_a_shared_unit()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, $"{Db} only=1,2; other unit=db only=3");

        Assert.Equal([new ClusterUnit("db", false, true)], CreateCommand(cluster[3]).Units);
    }

    [Fact]
    public void Hold_allows_a_start_on_another_node_only_while_no_copy_runs()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, Db);

        cluster.ActOnResource("db", ResourceAction.Hold);
        Assert.Equal("allowed denied denied", DescribeExceptions(cluster));

        cluster[1].StopByHand("db");
        Assert.Equal("allowed allowed allowed", DescribeExceptions(cluster));

        cluster[2].StartByHand("db");
        Assert.Equal("denied allowed denied", DescribeExceptions(cluster));

        cluster.ActOnResource("db", ResourceAction.Release);
        Assert.Equal("- - -", DescribeExceptions(cluster));
    }

    [Fact]
    public void Hold_allows_no_start_while_the_owner_is_lost()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, Db);
        cluster.ActOnResource("db", ResourceAction.Hold);

        cluster.FormViews([2, 3], [1]);
        cluster.RunForSeconds(15);

        Assert.Empty(CreateCommand(cluster[2]).Allowed);
    }

    [Fact]
    public void Removal_gives_the_unit_back_also_during_a_hold()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, $"{Db}; web exclusive unit=web");
        cluster.ActOnResource("db", ResourceAction.Hold);

        cluster.ReloadResources("other");
        cluster.RunForSeconds(15);

        Assert.All(cluster.Nodes, static node => Assert.Empty(CreateCommand(node).Units));
    }

    private static KeeperCommand.SetUnitGates CreateCommand(TestNode node) => UnitGatePublisher.CreateCommand(node.Failover.State);

    /// <summary>Lets each node probe first.</summary>
    private static string DescribeExceptions(FailoverTestCluster cluster)
    {
        cluster.RunForSeconds(15);
        return string.Join(' ', cluster.Nodes.Select(CreateCommand).Select(static command =>
            command.Allowed.Count > 0 ? "allowed" : command.Denied.Count > 0 ? "denied" : "-"));
    }
}

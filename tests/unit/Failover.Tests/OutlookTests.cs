using Membership.Failover.Outlooks;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Tests;

/// <summary>Tests the deadlines and the remedies of resources that do not serve (I116).</summary>
public sealed class OutlookTests
{
    [Fact]
    public void Deadline_of_a_start_stays_the_same_through_other_changes_and_applies_to_the_group()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "idle only=2");
        cluster[1].ResourcesThatHangOnStart.Add("db");
        cluster.ReloadResources("idle only=2; db prefer=1; ip with=db");
        cluster.RunForSeconds(2);
        var first = Assert.IsType<Outlook.Until>(cluster.StatusOf("db").Outlook);

        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(20);

        Assert.Equal(new Wait(WaitStep.Start, new NodeId(1), "db"), first.Wait);
        Assert.InRange(first.Deadline - cluster.Now, TimeSpan.FromSeconds(38), TimeSpan.FromSeconds(43));
        Assert.All(
            ["db", "ip"], name => Assert.Equal(first.Deadline, Assert.IsType<Outlook.Until>(cluster.StatusOf(name).Outlook).Deadline));
    }

    [Fact]
    public void Standby_comes_before_the_failures_on_the_other_nodes()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db restarts=0; ip with=db");
        cluster.SetStandby(3);
        foreach (var node in cluster.Nodes) node.FailingResources.Add("db");
        cluster.Nodes.Single(static node => node.HoldsResource("db")).FailResource("db");
        cluster.RunForSeconds(1);

        Assert.All(["db", "ip"], name => Assert.Equal([RemedyKind.BringOnline, RemedyKind.RepairResource], ListNeeds(cluster, name)));
    }

    [Fact]
    public void Lost_owner_is_not_to_be_confirmed_down_while_no_member_may_run_the_resource()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db exclusive only=1,2 prefer=1");
        cluster.SetStandby(2);

        cluster.FormViews([2, 3]);
        cluster.RunForSeconds(10);

        Assert.Equal([RemedyKind.BringOnline, RemedyKind.BringBack, RemedyKind.AllowAnotherNode], ListNeeds(cluster, "db"));
    }

    [Fact]
    public void Owner_without_a_carrier_runs_but_does_not_serve()
    {
        var cluster = FailoverTestCluster.CreateFormed(2, "ip only=1");

        cluster[1].ReportNotReady([new NotReadyResource("ip", NotReadyCause.NoCarrier)]);
        cluster.RunForSeconds(1);

        Assert.Equal([RemedyKind.PrepareNode], ListNeeds(cluster, "ip"));
        Assert.False(cluster.StatusOf("ip").NeedsOperator);
    }

    [Theory]
    [InlineData(ServerMode.Enabled, "", null)]
    [InlineData(ServerMode.Enabled, "refused", RemedyKind.RepairServers)]
    [InlineData(ServerMode.Drained, "", RemedyKind.EnableServer)]
    public void Balancer_serves_only_with_a_server(ServerMode mode, string failure, RemedyKind? remedy)
    {
        const string Settings = """
            {"address":"10.0.0.1","ports":[80],"protocol":"tcp","method":"nat","scheduler":"rr",
             "servers":[{"address":"10.0.0.11","weight":1}]}
            """;
        var intent = new ServerIntent("10.0.0.11", mode);
        var running = FailoverTestCluster.CreateFormed(1, "web").StatusOf("web");

        var status = ServiceFaults.Add(running with
        {
            Spec = new ResourceSpec("web", "balancer", Settings),
            Servers = new ServerPool([intent], running.StartNumber, [new ServerObservation(intent, failure, 0)]),
        });

        Assert.Equal(remedy, (status.Outlook as Outlook.Needs)?.Remedies[0].Kind);
    }

    private static IEnumerable<RemedyKind> ListNeeds(FailoverTestCluster cluster, string name) =>
        Assert.IsType<Outlook.Needs>(cluster.StatusOf(name).Outlook).Remedies.Select(static remedy => remedy.Kind);
}

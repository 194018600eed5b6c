using Membership.KeeperContract;
using Membership.Links;

namespace Membership.Failover.Tests;

/// <summary>Tests <c>same_node_as</c>: the members of a set share one node, but the failure of one blocks no other.</summary>
public sealed class AddressSetTests
{
    private const string Set = "a type=ip prefer=1,2,3 failback=always; b type=ip same=a; c type=ip same=a; notify type=hook same=a";

    [Fact]
    public void Addresses_start_in_one_decision_and_the_hook_after_the_last_attempt()
    {
        var cluster = new FailoverTestCluster(3, Set);
        cluster[1].ResourcesThatHangOnStart.UnionWith(["a", "c"]);

        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(5);
        Assert.Equal(["1 starts a", "1 starts b", "1 starts c"], cluster.KeeperActionLog);
        cluster[1].ReportResourceRecovered("a");
        cluster.Settle();
        cluster.AssertBlocked("notify", ReasonCodes.AwaitsLeader);
        cluster[1].FailResource("c");
        cluster.Settle();

        Assert.Equal(ResourceState.Running, cluster.StatusOf("notify").State);
    }

    [Theory]
    [InlineData("a")]
    [InlineData("b")]
    public void Duplicate_neither_blocks_nor_moves_the_others_and_starts_once_it_is_gone(string duplicate)
    {
        var cluster = Form(Set, duplicate);

        cluster.RunForSeconds(15 * 60);
        Assert.Equal(ResourceState.Failed, cluster.StatusOf(duplicate).State);
        Assert.Equal(3, cluster.KeeperActionLog.Count(line => line != $"1 starts {duplicate}"));
        cluster.DuplicateAddresses.Clear();
        cluster.RunForSeconds(61);

        AssertAllOn(cluster, 1);
    }

    [Fact]
    public void Hook_does_not_run_without_any_address()
    {
        var cluster = Form(Set, "a", "b", "c");

        Assert.DoesNotContain("1 starts notify", cluster.KeeperActionLog);
    }

    [Fact]
    public void Set_moves_without_its_failed_first_address_and_stays_on_that_node()
    {
        var cluster = Form("a type=ip; b type=ip same=a; c type=ip same=a", "a");

        cluster.ActOnResource("a", ResourceAction.Move, 3);
        cluster.ActOnResource("a", ResourceAction.Move);
        cluster.RunForSeconds(100);

        Assert.Matches("^a failed: .*; b@3 running; c@3 running$", cluster.ResourceStatesText);
    }

    [Fact]
    public void Set_fails_over_without_its_failed_first_address()
    {
        var cluster = Form(Set, "a");

        cluster.FormViews([2, 3], [1]);
        cluster.RunForSeconds(30);

        Assert.All(cluster[2].Failover.State.Resources.Skip(1), each => Assert.Equal(new NodeId(2), each.Owner));
    }

    [Theory]
    [InlineData("a")]
    [InlineData("c")]
    public void Lost_carrier_of_any_member_moves_the_whole_set_without_restarts(string name)
    {
        var cluster = Form(Set);
        cluster.RunForSeconds(60);

        cluster[1].ReportNotReady([new NotReadyResource(name, NotReadyCause.NoCarrier)]);
        cluster.RunForSeconds(1);
        cluster[1].FailResource(name);
        cluster.Settle();

        AssertAllOn(cluster, 2);
        Assert.Single(cluster.KeeperActionLog, $"1 starts {name}");
    }

    [Theory]
    [InlineData("a", "b")]
    [InlineData("b", "a")]
    public void Member_that_has_failed_everywhere_does_not_keep_the_others_on_a_faulty_node(string broken, string faulty)
    {
        var cluster = Form(Set);
        cluster.RunForSeconds(60);
        foreach (var node in cluster.Nodes) node.FailingResources.Add(broken);
        cluster[1].FailResource(broken);
        cluster.Settle();
        Assert.Contains("c@1 running", cluster.ResourceStatesText, StringComparison.Ordinal);

        cluster[1].FailResource(faulty);
        cluster.Settle();

        Assert.All((string[])[faulty, "c", "notify"], name => Assert.Equal(new NodeId(2), cluster.StatusOf(name).Owner));
    }

    [Fact]
    public void Restart_of_the_first_address_leaves_the_others_running()
    {
        var cluster = Form(Set);
        cluster.KeeperActionLog.Clear();

        cluster.ActOnResource("a", ResourceAction.Restart);

        Assert.Equal(["1 stops a", "1 starts a"], cluster.KeeperActionLog);
    }

    [Fact]
    public void Stop_of_the_first_address_stops_the_set()
    {
        var cluster = Form(Set);

        cluster.ActOnResource("a", ResourceAction.Stop);

        Assert.True(cluster[1].Failover.HoldsNothing);
    }

    [Fact]
    public void Hold_on_a_failed_first_address_leaves_the_others_running()
    {
        var cluster = Form(Set, "a");

        cluster.ActOnResource("a", ResourceAction.Hold);

        Assert.DoesNotContain(cluster.KeeperActionLog, line => line.Contains("stops", StringComparison.Ordinal));
    }

    [Fact]
    public void Members_stop_in_one_decision_and_none_starts_before_the_last_has_stopped()
    {
        var cluster = Form(Set);
        cluster[1].ResourcesThatIgnoreStop.Add("b");
        cluster.KeeperActionLog.Clear();

        cluster.ActOnResource("a", ResourceAction.Move, 2);
        Assert.Equal(["1 stops a", "1 stops b", "1 stops c", "1 stops notify"], cluster.KeeperActionLog);
        cluster.AssertBlocked("c", ReasonCodes.AwaitsLeader);
        cluster[1].ReportTrouble("b", Trouble.Stuck, "it does not stop");
        cluster.Settle();

        Assert.Equal(["2 starts a", "2 starts c", "2 starts notify"], cluster.KeeperActionLog.Skip(4));
    }

    [Fact]
    public void Addresses_stay_until_a_service_on_one_of_them_has_stopped()
    {
        var cluster = Form(Set + "; web with=b");
        cluster[1].ResourcesThatIgnoreStop.Add("web");
        cluster.KeeperActionLog.Clear();

        cluster.ActOnResource("a", ResourceAction.Move, 2);

        Assert.Equal(["1 stops web"], cluster.KeeperActionLog);
    }

    [Fact]
    public void Change_from_a_chain_to_a_set_restarts_nothing()
    {
        var cluster = Form("a type=ip prefer=1,2,3 failback=always; b type=ip with=a; c type=ip with=b; notify type=hook with=c");
        cluster.KeeperActionLog.Clear();

        cluster.ReloadResources(Set);
        cluster.RunForSeconds(5);

        Assert.Empty(cluster.KeeperActionLog);
    }

    [Fact]
    public void Reports_that_arrive_together_are_one_operation()
    {
        var cluster = new FailoverTestCluster(2, "a only=1; b only=1; c only=1 restarts=0");
        cluster[1].ResourcesThatHangOnStart.UnionWith(["a", "b", "c"]);
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(5);
        List<AppliedOperation> history = [];
        cluster[2].StatePublished = state => history.AddRange(state.Applied);
        var before = cluster.MessageCount;

        cluster[1].Failover.OnKeeperEvents(
            [
                new KeeperEvent.Running("a", cluster.StatusOf("a").StartNumber),
                new KeeperEvent.Stopped("c", cluster.StatusOf("c").StartNumber, "exit status 1", Failed: true, LeaseEnded: false),
                new KeeperEvent.Running("b", cluster.StatusOf("b").StartNumber),
            ], cluster[1]);
        cluster.Settle();

        Assert.StartsWith("a@1 running; b@1 running; c failed", cluster.ResourceStatesText, StringComparison.Ordinal);
        Assert.Equal(1, cluster.MessageCount - before);
        Assert.IsType<Operation.Ended>(Assert.Single(history).Operation);
    }

    private static FailoverTestCluster Form(string resources, params string[] duplicates)
    {
        var cluster = new FailoverTestCluster(3, resources);
        cluster.DuplicateAddresses.UnionWith(duplicates);
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(5);
        return cluster;
    }

    private static void AssertAllOn(FailoverTestCluster cluster, int node) =>
        Assert.Equal($"a@{node} running; b@{node} running; c@{node} running; notify@{node} running", cluster.ResourceStatesText);
}

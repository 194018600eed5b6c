using Membership.Links;

namespace Membership.Failover.Tests;

/// <summary>Tests the commands that the nodes of a pair acknowledge in turn, each alone with the witness's votes.</summary>
public sealed class MergedCommandTests
{
    private readonly FailoverTestCluster _cluster = FailoverTestCluster.CreateFormed(2, "web prefer=1; db prefer=1 exclusive");
    private uint _grant = 5;

    public MergedCommandTests() => _cluster.SetQuorumState(1, isQuorate: true, _grant);

    [Fact]
    public void Stop_that_the_newer_history_has_missed_takes_effect_at_the_merge()
    {
        ServeAlone(1);
        Command(1, "web", ResourceAction.Stop);
        Assert.Empty(_cluster[1].Failover.State.NodesWithUnknownCommands);
        var usual = _cluster.QuorumStateOverride;
        _cluster.QuorumStateOverride = state => usual(state) with { PossiblyActiveAbsentNodes = [new NodeId(1)] };
        ServeAlone(2);
        Assert.True(_cluster[2].HoldsResource("web"));
        Assert.Equal([new NodeId(1)], _cluster[2].Failover.State.NodesWithUnknownCommands);

        Merge();

        Assert.Equal(ResourceState.Stopped, _cluster.StatusOf("web").State);
        Assert.All(_cluster.Nodes, static node => Assert.False(node.HoldsResource("web")));
        Assert.Empty(_cluster[2].Failover.State.NodesWithUnknownCommands);
    }

    [Theory]
    [InlineData(ResourceAction.Stop, ResourceAction.Start)]
    [InlineData(ResourceAction.Start, ResourceAction.Stop)]
    [InlineData(ResourceAction.Hold, ResourceAction.Release)]
    [InlineData(ResourceAction.Release, ResourceAction.Hold)]
    public void Later_command_prevails_also_if_it_changed_nothing_in_its_own_history(ResourceAction earlier, ResourceAction later)
    {
        _cluster.ActOnResource("web", later);
        ServeAlone(1);
        Command(1, "web", earlier);
        ServeAlone(2);
        Command(2, "web", later);
        ServeAlone(1);

        Merge();

        var web = _cluster.StatusOf("web");
        Assert.Equal((later == ResourceAction.Stop, later == ResourceAction.Hold), (web.IsStopped, web.IsHeld));
    }

    [Fact]
    public void Standby_and_online_of_both_histories_are_kept()
    {
        _cluster.SetStandby(2);
        ServeAlone(1);
        _cluster[1].SubmitOperatorCommand(new Operation.Standby(new NodeId(2), false));
        _cluster.Settle();
        ServeAlone(2);
        _cluster[2].SubmitOperatorCommand(new Operation.Standby(new NodeId(1), true));
        _cluster.Settle();

        Merge();

        Assert.Equal([new NodeId(1)], _cluster[1].Failover.State.Standby);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void Nodes_that_have_put_each_other_into_standby_keep_the_later_one_online(int lastAlone)
    {
        foreach (var (node, absent) in ((int, ushort)[])[(1, 2), (2, 1)])
        {
            ServeAlone(node);
            _cluster[node].SubmitOperatorCommand(new Operation.Standby(new NodeId(absent), true));
            _cluster.Settle();
        }

        ServeAlone(lastAlone);

        Merge();

        Assert.Equal([new NodeId(1)], _cluster[1].Failover.State.Standby);
        Assert.True(_cluster[2].HoldsResource("web"));
    }

    [Fact]
    public void Standby_of_both_nodes_by_one_history_takes_effect_at_the_merge()
    {
        ServeAlone(1);
        foreach (var node in (ushort[])[2, 1]) _cluster[1].SubmitOperatorCommand(new Operation.Standby(new NodeId(node), true));
        _cluster.Settle();
        ServeAlone(2);

        Merge();

        Assert.Equal([new NodeId(1), new NodeId(2)], _cluster[2].Failover.State.Standby);
    }

    [Fact]
    public void Merged_hold_gives_no_second_owner()
    {
        ServeAlone(1);
        Command(1, "web", ResourceAction.Hold);
        Command(1, "db", ResourceAction.Hold);
        ServeAlone(2);
        Assert.Equal((true, false), (_cluster[2].HoldsResource("web"), _cluster[2].HasProcess("db")));

        Merge();

        Assert.True(_cluster.StatusOf("web").IsHeld && _cluster.StatusOf("db").IsHeld);
        Assert.Equal((false, true), (_cluster[1].HasProcess("web"), _cluster[2].HasProcess("web")));
        Assert.False(_cluster[2].HasProcess("db"));
    }

    private void ServeAlone(int node)
    {
        _cluster.FormViews([1], [2]);
        _cluster.RunForSeconds(2);
        _cluster.SetQuorumState(node, isQuorate: true, ++_grant, minimumEra: _cluster.RingSequence + (100 * _grant));
        _cluster.RunForSeconds(10);
    }

    private void Merge()
    {
        _cluster.FormViews([1, 2]);
        _cluster.SetQuorumState(1, isQuorate: true, ++_grant);
        _cluster.RunForSeconds(10);
    }

    private void Command(int node, string name, ResourceAction action)
    {
        _cluster[node].SubmitOperatorCommand(new Operation.ResourceCommand(name, action, default));
        _cluster.Settle();
    }
}

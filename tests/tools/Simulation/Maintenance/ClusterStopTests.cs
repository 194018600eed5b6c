using Membership.KeeperContract;
using Membership.Links;
using Membership.Virtual;
using Xunit;
using static Membership.Simulation.Maintenance.MaintainedCluster;

namespace Membership.Simulation.Maintenance;

/// <summary>Tests the order of stops across nodes when the whole cluster stops, and what the stop reports.</summary>
public sealed class ClusterStopTests
{
    private static readonly ProgramDefect NeverStops = new(FailsAfter: 100_000 * Second, RunsFirst: true, NeverStops: true);

    private readonly MaintainedCluster _cluster = new(QuorumSetup.Majority, hasFenceDevices: false, trace: null, static options =>
        options with
        {
            Resources =
            [
                new("database", "systemd", "{}") { Only = [new NodeId(1)] },
                new("app", "systemd", "{}") { Only = [new NodeId(2)], After = ["database"] },
                new("mail", "process", "{}") { Only = [new NodeId(3)] },
            ],
            KeeperTiming = new KeeperDelays { MaxResponseTime = Second / 2, MaxStartTime = Second / 2, MaxStopTime = 5 * Second },
        });

    /// <summary>Whether the application was running at each command to stop the database.</summary>
    private readonly List<bool> _wasAppRunning = [];

    public ClusterStopTests()
    {
        _cluster.StartAll();
        Hosts[0].KeeperCommandFilter = command =>
        {
            if (command is KeeperCommand.Stop { Name: "database" }) _wasAppRunning.Add(Hosts[1].RunsService("app"));
            return false;
        };
    }

    private IReadOnlyList<SimulatedHost> Hosts => _cluster.Hosts;

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(2)]
    public void Cluster_stop_honours_after_across_nodes(int asked)
    {
        Hosts[asked].StopCluster();

        AwaitExit(0, 1, 2);
        Assert.Equal([false], _wasAppRunning);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void Stop_that_ends_the_quorum_honours_after_across_nodes(int last)
    {
        _cluster.StopDaemon(Hosts[2]);

        _cluster.StopDaemon(Hosts[last]);

        Assert.Equal([false], _wasAppRunning);
    }

    [Fact]
    public void Stop_that_keeps_the_quorum_waits_for_no_other_node()
    {
        _cluster.StopDaemon(Hosts[0]);

        Assert.Equal([true], _wasAppRunning);
        Assert.True(Hosts[1].RunsService("app"));
    }

    [Fact]
    public void Failed_stop_on_another_node_is_not_awaited()
    {
        Hosts[1].Keeper.InjectDefect("app", NeverStops);
        var began = _cluster.World.Now;

        Hosts[0].StopCluster();

        AwaitExit(0, 2);
        Assert.InRange(_cluster.World.Now - began, 0, 20 * Second);
        Assert.Equal((false, 0), (Hosts[0].RunsService("database"), Hosts[0].KilledProcessCount));
    }

    [Fact]
    public void Node_that_dies_during_the_stop_is_not_awaited()
    {
        Hosts[1].FreezeKeeper(Second);
        Hosts[0].StopCluster();
        _cluster.Wait(Second / 2);
        var began = _cluster.World.Now;

        Hosts[1].LosePower();

        AwaitExit(0, 2);
        Assert.InRange(_cluster.World.Now - began, 0, 20 * Second);
        Assert.False(Hosts[0].RunsService("database"));
    }

    [Fact]
    public void Peers_that_start_while_a_node_waits_for_a_failed_stop_serve_once_they_have_quorum_without_it()
    {
        Hosts[1].Keeper.InjectDefect("app", NeverStops);
        Hosts[0].StopCluster();
        AwaitExit(0, 2);

        Hosts[2].Start(hasDisk: true);
        _cluster.Wait(5 * Second);
        Assert.Contains(
            "node 3 runs nothing, because the quorum ends when node 2 has stopped",
            Hosts[2].Node?.Resources.Resources[2].Reason.ToString(), StringComparison.Ordinal);
        Hosts[0].Start(hasDisk: true);
        _cluster.Wait(10 * Second);

        Assert.True(Hosts[1].IsLeaving);
        Assert.True(Hosts[0].RunsService("database") && Hosts[2].RunsService("mail"));
    }

    [Theory]
    [InlineData("nothing", new[] { 1, 2, 3 })]
    [InlineData("failed stop", new[] { 1, 3 })]
    [InlineData("cut off before", new[] { 1, 3 })]
    [InlineData("cut off during", new[] { 1, 3 })]
    public void Cluster_stop_reports_only_the_nodes_that_it_saw_stop(string faultOfSecondNode, int[] stopped)
    {
        var asked = Hosts[0].Node;
        if (faultOfSecondNode == "failed stop") Hosts[1].Keeper.InjectDefect("app", NeverStops);
        if (faultOfSecondNode == "cut off before") CutOff(1);
        if (faultOfSecondNode == "cut off during") Hosts[1].FreezeKeeper(Second);

        Hosts[0].StopCluster();
        _cluster.Wait(Second / 2);
        if (faultOfSecondNode == "cut off during") CutOff(1);

        AwaitExit(0);
        Assert.Equal(stopped, asked?.ListStoppedNodes().Select(static node => (int)node.Value));
    }

    private void CutOff(int index)
    {
        foreach (var other in Enumerable.Range(0, Hosts.Count).Where(other => other != index))
        {
            _cluster.World.Network.ChangeLinkBlockCount(index, other, link: 0, change: 1);
            _cluster.World.Network.ChangeLinkBlockCount(other, index, link: 0, change: 1);
        }
    }

    private void AwaitExit(params int[] indexes) =>
        _cluster.Await("the stop", () => indexes.Any(index => Hosts[index].IsRunning) ? "a daemon still runs" : null);
}

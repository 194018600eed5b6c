namespace Membership.Failover.Tests;

/// <summary>Tests the replicated state of a balancer's servers (I70).</summary>
public sealed class ServerPoolTests
{
    private static readonly ServerIntent Drained = new("a", ServerMode.Drained, 5);
    private static readonly ServerObservation Down = new(Drained, "connection refused", 3);

    private readonly FailoverTestCluster _cluster = FailoverTestCluster.CreateFormed(3, "lb prefer=1,3");

    [Fact]
    public void Successor_that_was_absent_gets_the_drain_the_weight_and_the_health()
    {
        _cluster.FormViews([1, 2], [3]);
        Drain();
        Report(1, _cluster.StatusOf("lb").StartNumber, Down);

        _cluster.FormViews([1], [2, 3]);
        _cluster.RunForSeconds(5);

        Assert.True(_cluster[3].HoldsResource("lb"));
        Assert.Equal([Drained], PoolOn(3).Intents);
        Assert.Equal([Down], PoolOn(3).Observations);
    }

    [Fact]
    public void Only_the_operators_settings_survive_a_restart_of_all_nodes()
    {
        Drain();
        Report(1, _cluster.StatusOf("lb").StartNumber, Down);

        foreach (var node in _cluster.Nodes) node.Start();
        _cluster.FormViews([1, 2, 3]);

        Assert.Equal([Drained], PoolOn(2).Intents);
        Assert.Empty(PoolOn(2).Observations);
    }

    [Fact]
    public void Only_the_current_holder_can_drop_a_server()
    {
        Drain();
        var number = _cluster.StatusOf("lb").StartNumber;

        Report(2, number);
        Report(1, number - 1);
        Assert.Equal([Drained], PoolOn(2).Intents);

        Report(1, number);
        Assert.Empty(PoolOn(2).Intents);
    }

    private ServerPool PoolOn(int node) => _cluster[node].Failover.State.Resources[0].Servers;

    private void Drain()
    {
        _cluster.SubmitOperatorCommand(new Operation.ServerCommand("lb", new("a", ServerMode.Drained), SetsWeight: false));
        _cluster.SubmitOperatorCommand(new Operation.ServerCommand("lb", new("a", Weight: 5), SetsWeight: true));
    }

    private void Report(int node, ulong number, params ServerObservation[] servers)
    {
        _cluster[node].Failover.OnServersObserved(new("lb", number, servers), _cluster[node]);
        _cluster.RunForSeconds(1);
    }
}

using Membership.Failover;
using Membership.Simulation.Maintenance;
using Membership.Virtual;
using Xunit;
using static Membership.Simulation.Maintenance.MaintainedCluster;

namespace Membership.Simulation.Restarts;

/// <summary>Tests the daemon restarts of the last node of a pair with a witness, and what its peer does meanwhile (I80, I134).</summary>
public sealed class LastNodeTests
{
    private readonly MaintainedCluster _cluster = new(
        QuorumSetup.FiftyFiftyWitness, hasFenceDevices: false, null, static options => options with
        {
            Grace = TimeSpan.FromSeconds(60),
            Resources = [new("web", "process", "{}"), new("database", "systemd", "{}") { Exclusive = true }],
        });

    public LastNodeTests()
    {
        _cluster.StartAll();
        _cluster.StopDaemon(Peer);
        _cluster.Settle("the peer stopped");
        _cluster.World.IsFaultFree = false;
    }

    private SimulatedHost Last => _cluster.Hosts[0];

    private SimulatedHost Peer => _cluster.Hosts[1];

    [Fact]
    public void Service_runs_unfrozen_through_two_restarts_although_the_peer_asks_for_the_votes()
    {
        var processes = Last.ListProcesses().ToList();
        StartPeerApart();

        for (var restarts = 0; restarts < 2; restarts++)
        {
            Last.StopForRestart();
            _cluster.Wait(5 * Second);
            Last.Start(hasDisk: true);
            _cluster.Wait(2 * Second);
            Assert.True(Last.ServesResource("web"));
        }

        Assert.Equal(processes, Last.ListProcesses());
        Assert.False(Peer.RunsService("web"));
    }

    [Fact]
    public void Restart_waits_for_a_witness_that_has_just_restarted()
    {
        _cluster.Witness!.SetReachable(Last.NodeIndex, false);
        var restart = new InsertedRestart(_cluster.World, Last, Second);
        restart.ScheduleAfter(0);
        _cluster.Wait(Second);
        _cluster.Witness.Restart();
        _cluster.Witness.SetReachable(Last.NodeIndex, true);

        _cluster.Await("the restart", () => restart.IsPending ? "it is under way" : null);
        _cluster.Wait(3 * Second);

        Assert.True(Last.ServesResource("web"));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Frozen_service_resumes_if_no_other_node_has_had_the_votes(bool isCrash)
    {
        var processes = Last.ListProcesses().ToList();
        _cluster.Witness!.CanKeepGrants = false;

        if (isCrash) Last.Crash();
        else Last.StopForRestart();
        _cluster.Wait(20 * Second);
        Assert.False(Last.ServesResource("web"));
        Last.Start(hasDisk: true);

        _cluster.Settle("the restart");
        Assert.Equal(processes, Last.ListProcesses());
    }

    /// <summary>The simulator checks that the two never serve at once, and that no frozen process continues after another.</summary>
    [Theory]
    [InlineData(false, null)]
    [InlineData(true, null)]
    [InlineData(false, true)]
    [InlineData(false, false)]
    public void Peer_takes_over_from_a_daemon_that_stays_away_and_the_frozen_service_is_killed(bool isCrash, bool? witnessRestartsWithDisk)
    {
        var frozen = Last.ListProcesses().Single(static each => each.Spec.Name == "web");
        StartPeerApart();

        if (isCrash) Last.Crash();
        else Last.StopForRestart();
        _cluster.Wait(Second);
        if (witnessRestartsWithDisk is { } hasDisk) _cluster.Witness!.Restart(hasDisk);
        _cluster.Await("the restart failed", () => Peer.ServesResource("web") ? null : "the peer does not serve");
        Peer.LosePower();
        Last.Start(hasDisk: true);

        _cluster.Await("the peer failed", () => Last.ServesResource("web") ? null : "the last node does not serve");
        Assert.DoesNotContain(frozen, Last.ListProcesses());
    }

    [Fact]
    public void Inherited_confirmation_is_dropped_if_its_node_has_had_the_votes_since()
    {
        _cluster.Submit("database", ResourceAction.Stop);
        _cluster.Submit(new Operation.ConfirmDown(Peer.Id));
        _cluster.Settle("the confirmation", stopped: ["database"]);
        _cluster.Isolate(Last);
        Last.StopForRestart();
        _cluster.Wait(Second);
        _cluster.Witness!.SetReachable(Last.NodeIndex, false);
        Last.Start(hasDisk: true);
        Peer.Start(hasDisk: true);
        _cluster.Await("the peer started", () => Peer.Node is { Resources.IsPrimary: true } ? null : "it has no quorum");

        _cluster.Witness.SetReachable(Peer.NodeIndex, false);
        _cluster.Witness.SetReachable(Last.NodeIndex, true);
        _cluster.Await("the votes returned", () => Last.Node is { Resources.IsClear: true } ? null : "the view is not clear");

        Assert.Empty(Last.Node!.Resources.ConfirmedDown);
    }

    private void StartPeerApart()
    {
        _cluster.Isolate(Last);
        Peer.Start(hasDisk: true);
        _cluster.Wait(5 * Second);
    }
}

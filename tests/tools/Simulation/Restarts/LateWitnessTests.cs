using Membership.Failover;
using Membership.Quorum;
using Membership.Simulation.Maintenance;
using Membership.Simulation.Runs;
using Xunit;

namespace Membership.Simulation.Restarts;

/// <summary>Tests the first vote of a witness for two of four nodes, after the other two have stopped cleanly.</summary>
public sealed class LateWitnessTests
{
    private readonly MaintainedCluster _cluster = new(QuorumSetup.Majority, hasFenceDevices: false, null, static options => options with
    {
        NodeCount = 4,
        Quorum = QuorumModes.Majority(4) with { Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1, WitnessName = "witness" },
        Resources = [new("job", "process", "{}") { Exclusive = true }],
    });

    public LateWitnessTests()
    {
        SetWitnessReachable(false, 0, 1, 2, 3);
        _cluster.StartAll();
        _cluster.StopDaemon(_cluster.Hosts[0]);
        _cluster.StopDaemon(_cluster.Hosts[1]);
    }

    [Fact]
    public void Witness_that_has_been_running_all_the_time_rules_out_that_they_have_acted()
    {
        SetWitnessReachable(true, 2, 3);

        _cluster.Settle("the witness voted");
    }

    [Fact]
    public void Witness_that_has_started_since_may_have_lost_a_vote_for_them()
    {
        _cluster.World.IsFaultFree = false;
        foreach (var (stopped, other) in new[] { (0, 2), (0, 3), (1, 2), (1, 3), (2, 0), (3, 0), (2, 1), (3, 1) })
            _cluster.World.Network.ChangeLinkBlockCount(stopped, other, 0, 1);
        SetWitnessReachable(true, 0, 1);
        foreach (var host in _cluster.Hosts.Take(2)) host.Start(hasDisk: true);
        _cluster.Await("they started again", () => _cluster.Hosts[0].Node is { Resources.IsPrimary: true } ? null : "they have no quorum");

        SetWitnessReachable(false, 0, 1);
        _cluster.Witness!.Restart(hasDisk: false);
        SetWitnessReachable(true, 2, 3);
        _cluster.Await("the witness voted", () => _cluster.Hosts[2].Node is { Resources.IsClear: true } ? null : "the view is not clear");

        var job = _cluster.Hosts[2].Node!.Resources.Resources.Single();
        Assert.Equal((ResourceState.Blocked, ReasonCodes.MayHaveActed), (job.State, job.Code));
        Assert.Contains("stopped cleanly, but the witness cannot rule out", job.Reason.ToString(), StringComparison.Ordinal);
    }

    private void SetWitnessReachable(bool canReach, params int[] positions)
    {
        foreach (var position in positions) _cluster.Witness!.SetReachable(position, canReach);
    }
}

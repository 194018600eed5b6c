using Membership.Tests;
using Xunit;

namespace Membership.Simulation.RideThrough;

/// <summary>Tests that nodes keep their leases through the faults of other nodes (I78), and that hiccups do no harm (I81).</summary>
public sealed class RideThroughTests
{
    [Fact]
    public void Healthy_quorum_keeps_its_leases_and_no_resource_runs_twice()
    {
        var runs = Enumerable.Range(1, SeedCount.Choose(12, 500)).Select(static seed => RideThroughSimulator.Run((ulong)seed, trace: null));

        Assert.All(runs, static run => Assert.True(run.Outcome == RunOutcome.Passed, $"{run.Seed}: {string.Join('\n', run.Violations)}"));
    }

    [Theory]
    [InlineData(16)]    // the node missed a proposal to lower the expected votes, so the promises of the others did not count
    [InlineData(243)]   // the node missed a view that moved the tie-breaker
    public void Regression_seeds_pass(ulong seed) => Assert.Empty(RideThroughSimulator.Run(seed, trace: null).Violations);

    [Fact]
    public void Disturbance_shorter_than_the_grace_does_no_harm()
    {
        var runs = Enumerable.Range(1, SeedCount.Choose(8, 200)).Select(static seed => HiccupSimulator.Run((ulong)seed, trace: null));

        Assert.All(runs, static run => Assert.True(run.Outcome == RunOutcome.Passed, $"{run.Seed}: {string.Join('\n', run.Violations)}"));
    }

    [Theory]
    [InlineData(80870392098128)]   // the primary was restarted, because two of the members had missed only the last primary view
    public void Regression_seeds_with_hiccups_pass(ulong seed) => Assert.Empty(HiccupSimulator.Run(seed, trace: null).Violations);

    [Fact]
    public void Check_detects_the_harm_of_a_disturbance_without_the_grace()
    {
        var runs = Enumerable.Range(1, 8).Select(static seed => HiccupSimulator.Run((ulong)seed, trace: null, hasGrace: false));

        Assert.Contains(runs, static run => run.Violations is [{ Id: "I81" }]);
    }
}

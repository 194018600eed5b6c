using Xunit.Abstractions;

namespace Membership.Daemon.Tests.Witness;

/// <summary>
/// Runs seeded simulations of a cluster and its witness with partitions, merges, restarts of nodes and witness, lost and delayed messages,
/// and clock drift.
/// </summary>
[Trait("Depth", "daemons")]
public class WitnessSimulationTests(ITestOutputHelper output)
{
    private const int SeedCount = 150;

    [Fact]
    public void Disjoint_partitions_never_hold_the_witness_votes_at_the_same_time()
    {
        var grants = 0;
        for (var seed = 1; seed <= SeedCount; seed++)
        {
            var simulation = new WitnessSimulation(seed);
            simulation.Run();
            Assert.True(simulation.Violation is null, $"seed {seed}: {simulation.Violation}");
            grants += simulation.GrantCount;
        }

        output.WriteLine($"{SeedCount} seeds, {grants} grants accepted by nodes");
        Assert.True(grants > SeedCount * 3, $"only {grants} grants occurred, too few for a meaningful simulation");
    }

    [Fact]
    public void Partition_that_lacks_the_committed_voting_configuration_never_gets_the_votes()
    {
        var changes = 0;
        for (var seed = 2001; seed <= 2000 + SeedCount; seed++)
        {
            var simulation = new WitnessSimulation(seed, losesDisk: false);
            simulation.Run();
            Assert.True(simulation.VotingViolation is null, $"seed {seed}: {simulation.VotingViolation}");
            changes += simulation.CommittedVotingChangeCount;
        }

        output.WriteLine($"{SeedCount} seeds, {changes} changes");
        Assert.True(changes > SeedCount * 3, $"only {changes} voting changes occurred, too few for a meaningful simulation");
    }

    [Fact]
    public void Grant_epochs_increase_even_when_the_witness_loses_its_saved_state()
    {
        for (var seed = 1001; seed <= 1030; seed++)
        {
            var simulation = new WitnessSimulation(seed);
            simulation.Run();
            Assert.True(simulation.EpochViolation is null, $"seed {seed}: {simulation.EpochViolation}");
        }
    }

    [Fact]
    public void Cluster_gets_the_witness_votes_after_all_faults_stop()
    {
        for (var seed = 1; seed <= 40; seed++)
        {
            var simulation = new WitnessSimulation(seed);
            simulation.Run();
            simulation.RunWithoutFaults();
            Assert.True(simulation.AnyNodeHasGrant, $"seed {seed}: no node has the witness's votes after the faults have stopped");
        }
    }
}

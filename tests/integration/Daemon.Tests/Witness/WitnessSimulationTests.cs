using Xunit.Abstractions;

namespace Membership.Daemon.Tests.Witness;

/// <summary>Runs seeded simulations of a cluster and its witness with partitions, merges, restarts of nodes and witness, lost and delayed messages, and clock drift.</summary>
public class WitnessSimulationTests(ITestOutputHelper output)
{
    private const int Seeds = 150;

    [Fact]
    public void No_two_sides_without_a_common_member_ever_believe_in_the_votes_at_the_same_time()
    {
        var grants = 0;
        for (var seed = 1; seed <= Seeds; seed++)
        {
            var world = new WitnessWorld(seed);
            world.Run();
            Assert.True(world.Violation is null, $"seed {seed}: {world.Violation}");
            grants += world.Grants;
        }

        output.WriteLine($"{Seeds} seeds, {grants} grants accepted by nodes");
        Assert.True(grants > Seeds * 3, $"only {grants} grants occurred, too few for a meaningful simulation");
    }

    [Fact]
    public void Nobody_gets_the_votes_who_does_not_know_the_terms_in_force()
    {
        var changes = 0;
        for (var seed = 2001; seed <= 2000 + Seeds; seed++)
        {
            var world = new WitnessWorld(seed, losesDisk: false);
            world.Run();
            Assert.True(world.TermsViolation is null, $"seed {seed}: {world.TermsViolation}");
            changes += world.Changes;
        }

        output.WriteLine($"{Seeds} seeds, {changes} changes");
        Assert.True(changes > Seeds * 3, $"only {changes} voting changes occurred, too few for a meaningful simulation");
    }

    [Fact]
    public void Epochs_rise_with_each_decision_even_when_the_disk_of_the_witness_is_lost()
    {
        for (var seed = 1001; seed <= 1030; seed++)
        {
            var world = new WitnessWorld(seed);
            world.Run();
            Assert.True(world.EpochViolation is null, $"seed {seed}: {world.EpochViolation}");
        }
    }

    [Fact]
    public void In_a_calm_world_one_side_gets_the_votes_within_the_lease()
    {
        for (var seed = 1; seed <= 40; seed++)
        {
            var world = new WitnessWorld(seed);
            world.Run();
            world.Calm();
            Assert.True(world.SomebodyBelieves, $"seed {seed}: no node has the witness's votes after the faults have stopped");
        }
    }
}

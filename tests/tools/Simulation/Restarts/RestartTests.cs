using Membership.Simulation.Plans;
using Membership.Simulation.Runs;
using Membership.Tests;
using Xunit;
using Xunit.Abstractions;

namespace Membership.Simulation.Restarts;

/// <summary>Histories that end in the same way with and without a daemon's restart (I133), and those that may end differently.</summary>
public sealed class RestartTests(ITestOutputHelper output)
{
    private const string Pair = "quorum two-node;wait-for-all yes";
    private const string Witness = "quorum witness";

    /// <param name="restart">The node, and the seconds from the last step to its restart.</param>
    [Theory]
    [InlineData(Pair, "hang node=1", "2 3")]
    [InlineData(Pair, "split node=2", "1 3")]
    [InlineData(Pair, "split node=2", "1 8")]
    [InlineData(Pair, "split node=2", "1 -0.5")]
    [InlineData(Pair, "split node=2", "2 -0.5")]
    [InlineData(Pair, "split node=2", "2 3")]
    [InlineData(Witness, "hang node=1", "2 3")]
    [InlineData(Witness, "power-loss node=2", "1 10")]
    [InlineData(Witness + ";old-witness yes;wait-for-all yes", "power-loss node=2", "1 10")]
    [InlineData(Witness + ";old-witness yes;proof none", "split node=2;power-loss node=1", "2 20")]
    [InlineData(Witness + ";proof none", "split node=2", "1 10")]
    [InlineData(Witness + ";proof none;old-witness yes;copies yes", "split node=2", "1 10")]
    [InlineData(Witness, "witness-off node=1;power-loss node=2", "1 2")]
    [InlineData("proof none", "stop node=3", "2 10")]
    [InlineData("proof none", "stop node=3", "1 10")]
    [InlineData("quorum weighted;votes.2 3;slow-stops yes", "stop node=1", "2 0.02")]
    [InlineData("quorum downscale", "power-loss node=1", "3 -0.5")]
    [InlineData("quorum last-man-standing;wait-for-all yes", "power-loss node=1", "3 -1.8")]
    public void Restart_changes_nothing(string settings, string steps, string restart) => Assert.Null(Compare(settings, steps, restart));

    [Theory]
    [InlineData(Witness, "split node=2", "1 -0.5", Excuse.Tie)]
    [InlineData(Witness + ";proof watchdog", "power-loss node=1", "2 -0.5", Excuse.SecondFailure)]
    [InlineData("quorum witness-last-man", "stop node=3", "1 10", Excuse.LastManWitness)]
    [InlineData("proof none", "shutdown node=3;boot node=3", "2 -2", Excuse.ReturningNode)]
    [InlineData("protocol 7", "stop node=3", "2 10", Excuse.EarlierProtocol)]
    public void Restart_makes_a_named_difference(string settings, string steps, string restart, Excuse excuse) =>
        Assert.Equal(excuse, Compare(settings, steps, restart)?.Excuse);

    [Fact]
    public void Random_restarts_make_only_named_differences()
    {
        var search = new RestartSearch(Plan.FromSeed(0), output.WriteLine) { FailuresMax = 1 };

        search.Run(Campaign.DeriveSeeds((ulong)TestSeedSource.Next()), SeedCount.Choose(brief: 20, deep: 1000), jobs: 1);

        Assert.True(search.HasPassed, "the output has the failed plans");
    }

    private static (string Difference, Excuse Excuse)? Compare(string settings, string steps, string restart)
    {
        var (node, after) = (restart.Split(' ')[0], double.Parse(restart.Split(' ')[1], System.Globalization.CultureInfo.InvariantCulture));
        var lines = settings.Split(';').Concat(steps.Split(';').Select(static step => $"- step do={step}"));
        var plan = Plan.Parse(FormattableString.Invariant(
            $"""
            seed 1
            workloads restart
            restart-step {steps.Split(';').Length}
            restart-node {node}
            restart-at {after + (RestartWorkload.Lead / SimulationRun.Second)}
            restart-for 2.5
            {string.Join('\n', lines)}
            """));
        var (plain, restarted) = (SimulationRun.Execute(RestartSearch.RemoveRestart(plan)), SimulationRun.Execute(plan));
        Assert.Null(plain.Violation);
        Assert.Null(restarted.Violation);
        Assert.True(restarted.Ending?.HasRestarted);
        return RestartSearch.Compare(plain, restarted);
    }
}

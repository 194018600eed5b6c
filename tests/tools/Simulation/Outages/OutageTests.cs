using Membership.Simulation.Plans;
using Membership.Simulation.Runs;
using Membership.Tests;
using Xunit;
using Xunit.Abstractions;

namespace Membership.Simulation.Outages;

public sealed class OutageTests(ITestOutputHelper output)
{
    [Theory]
    [InlineData(197194749005561)]   // a stop begins while the node is cut off
    [InlineData(236522348737888)]   // the service runs elsewhere during a pause of the daemon
    [InlineData(237761593435601)]   // it runs between two daemons of the node
    [InlineData(212181684317578)]   // the only member is paused
    [InlineData(85250221239762)]    // a start completes during a pause, and the service is then frozen
    [InlineData(181404373209096)]   // the owner returns, and only then reports that its grace has passed
    public void Node_does_not_date_what_it_could_not_observe(ulong seed) =>
        Assert.Null(SimulationRun.Execute(Plan.FromSeed(seed, ["outages"])).Violation);

    [Fact]
    public void Recorded_outages_match_the_real_ones()
    {
        var campaign = new Campaign(Plan.FromSeed(0, ["outages"]), output.WriteLine) { FailuresMax = 1 };

        campaign.Run(Campaign.DeriveSeeds((ulong)TestSeedSource.Next()).Take(SeedCount.Choose(brief: 20, deep: 1000)), jobs: 1);

        Assert.True(campaign.HasPassed, "the output has the failed plans");
    }
}

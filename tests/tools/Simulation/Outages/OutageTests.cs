using Membership.Simulation.Plans;
using Membership.Tests;
using Xunit;
using Xunit.Abstractions;

namespace Membership.Simulation.Outages;

public sealed class OutageTests(ITestOutputHelper output)
{
    [Fact]
    public void Recorded_outages_match_the_real_ones()
    {
        var campaign = new Campaign(Plan.FromSeed(0, ["outages"]), output.WriteLine) { FailuresMax = 1 };

        campaign.Run(Campaign.DeriveSeeds((ulong)TestSeedSource.Next()).Take(SeedCount.Choose(brief: 20, deep: 1000)), jobs: 1);

        Assert.True(campaign.HasPassed, "the output has the failed plans");
    }
}

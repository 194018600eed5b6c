using Membership.Tests;
using Xunit;

namespace Membership.Supervision.Tests;

/// <summary>Searches for violations of the invariants in src/Failover/Supervision/README.md.</summary>
public sealed class SearchTests
{
    [Fact]
    public void Invariants_hold_in_random_orders_of_inputs()
    {
        var first = TestSeedSource.Next();
        for (var i = 0; i < SeedCount.Choose(2000, 50_000); i++)
        {
            if (Record.Exception(new SupervisorSearch(new Random(first + i)).Execute) is { } violation)
                Assert.Fail($"MEMBERSHIP_TEST_SEED={first + i}: {violation}");
        }
    }
}

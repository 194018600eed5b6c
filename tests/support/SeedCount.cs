namespace Membership.Failover.Tests;

/// <summary>Chooses how many seeds a randomized test runs.</summary>
internal static class SeedCount
{
    public static int Choose(int brief, int deep) => Environment.GetEnvironmentVariable("MEMBERSHIP_TEST_DEPTH") == "deep" ? deep : brief;
}

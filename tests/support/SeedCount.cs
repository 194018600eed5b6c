namespace Membership.Tests;

/// <summary>Chooses how many seeds or operations a randomized test runs: few in ./test.sh, and many in ./test.sh deep.</summary>
internal static class SeedCount
{
    public static int Choose(int brief, int deep) => Environment.GetEnvironmentVariable("MEMBERSHIP_TEST_DEPTH") == "deep" ? deep : brief;
}

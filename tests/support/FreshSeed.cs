using System.Globalization;

namespace Membership.Tests;

/// <summary>Where a test of random histories begins: ./test.sh gives each commit a seed of its own, so that the commit has one verdict; a run by hand draws one.</summary>
internal static class FreshSeed
{
    public static int Draw() => Environment.GetEnvironmentVariable("MEMBERSHIP_TEST_SEED") is { } seed ? int.Parse(seed, CultureInfo.InvariantCulture) : Random.Shared.Next(1 << 30);
}

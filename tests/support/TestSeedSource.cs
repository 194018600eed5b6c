using System.Globalization;

namespace Membership.Tests;

/// <summary>Provides the first seed of a randomized test: 1, unless MEMBERSHIP_TEST_SEED sets another, as the deep tier does.</summary>
internal static class TestSeedSource
{
    public static int Next() => int.Parse(Environment.GetEnvironmentVariable("MEMBERSHIP_TEST_SEED") ?? "1", CultureInfo.InvariantCulture);
}

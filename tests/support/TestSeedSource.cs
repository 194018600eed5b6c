using System.Globalization;

namespace Membership.Tests;

/// <summary>
/// Provides the first seed of a randomized test. ./test.sh sets a fixed seed, or a fresh one in its deep tier. A manual run uses a random
/// seed.
/// </summary>
internal static class TestSeedSource
{
    public static int Next() =>
        Environment.GetEnvironmentVariable("MEMBERSHIP_TEST_SEED") is { } seed
            ? int.Parse(seed, CultureInfo.InvariantCulture)
            : Random.Shared.Next(1 << 30);
}

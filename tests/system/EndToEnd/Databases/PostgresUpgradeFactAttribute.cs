using Xunit;

namespace Membership.EndToEnd.Databases;

/// <summary>Marks a test that needs Debian's PostgreSQL and the build of release 0.2.0. Without them, it is skipped.</summary>
public sealed class PostgresUpgradeFactAttribute : FactAttribute
{
    /// <summary>Decides during test discovery whether to skip the test.</summary>
    public PostgresUpgradeFactAttribute() => Skip = PackagedHost.DescribeMissing("databases")
        ?? (Directory.Exists(Build) ? null : $"{Build} does not exist. ./test.sh system postgresql-manual builds it.");

    /// <summary>The folder with the programs of that release.</summary>
    internal static string Build => EarlierReleaseFactAttribute.FindBuild("e68b6136");
}

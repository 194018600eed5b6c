using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd;

/// <summary>Marks a test that needs a build of the previous release. If that is missing, the test is skipped with a reason.</summary>
public sealed class EarlierReleaseFactAttribute : FactAttribute
{
    private const int TestTimeoutMilliseconds = 600_000;

    /// <summary>Decides during test discovery whether to skip the test.</summary>
    public EarlierReleaseFactAttribute()
    {
        if (NamespaceTestRequirements.DescribeMissing(FencingTests.RequiredTools.Split(' ')) is { } reason) Skip = reason;
        else if (!Directory.Exists(BuildDirectory)) Skip = $"{BuildDirectory} does not exist. ./test.sh system upgrade builds it.";
        Timeout = TestTimeoutMilliseconds;
    }

    /// <summary>The programs of release 0.1.0, as <c>tests/system/Upgrade/run.sh</c> builds or finds them.</summary>
    internal static string BuildDirectory => Path.Combine(
        ExecutablesUnderTest.RepositoryRoot,
        Environment.GetEnvironmentVariable("MEMBERSHIP_BUILD_4b542a6b") is { Length: > 0 } existing
            ? existing
            : ".build/earlier/4b542a6b/.build/current");
}

using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd;

/// <summary>Marks a test that needs the build of an earlier release. If that is missing, the test is skipped with a reason.</summary>
public sealed class EarlierReleaseFactAttribute : FactAttribute
{
    private const int TestTimeoutMilliseconds = 600_000;

    /// <summary>Decides during test discovery whether to skip the test.</summary>
    public EarlierReleaseFactAttribute(string commit)
    {
        Commit = commit;
        var build = FindBuild(commit);
        if (DebianLab.DescribeMissing() is { } reason) Skip = reason;
        else if (!Directory.Exists(build)) Skip = $"{build} does not exist. ./test.sh system upgrade builds it.";
        Timeout = TestTimeoutMilliseconds;
    }

    public string Commit { get; }

    /// <summary>Returns the programs of a release, as <c>tests/system/Upgrade/run.sh</c> builds or finds them.</summary>
    private static string FindBuild(string commit) => Path.Combine(
        ExecutablesUnderTest.RepositoryRoot,
        Environment.GetEnvironmentVariable($"MEMBERSHIP_BUILD_{commit}") is { Length: > 0 } existing
            ? existing
            : $".build/earlier/{commit}/.build/current");
}

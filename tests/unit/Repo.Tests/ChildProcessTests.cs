using Xunit;

namespace Membership.Repo.Tests;

/// <summary>
/// A child process that is starting holds its parent's descriptors, so a port stays bound and a new script cannot run.
/// </summary>
public class ChildProcessTests
{
    private static readonly string[] Starts = ["Process.Start(", "ExternalCommand.", "CapturedProgram(", "#!/"];

    [Fact]
    public void Daemon_tests_that_start_processes_run_alone()
    {
        var starting = Repository.Files("tests/integration/Daemon.Tests", "Tests.cs")
            .Where(static path => Starts.Any(Repository.Read(path).Contains))
            .ToList();

        Assert.NotEmpty(starting);
        Assert.All(starting, static path => Assert.Contains("NonParallelCollection.Name", Repository.Read(path), StringComparison.Ordinal));
    }
}

using Xunit;

namespace Membership.Repo.Tests;

/// <summary>Checks that no test can open a real watchdog device, which would reset the host that runs the tests.</summary>
public class WatchdogTests
{
    private const string NoWatchdogVariable = "MEMBERSHIP_NO_WATCHDOG";

    [Fact]
    public void Every_test_project_disables_real_watchdogs()
    {
        Assert.NotNull(Environment.GetEnvironmentVariable(NoWatchdogVariable));   // this project is built like every other test project
        Assert.Contains("tests/support/NoWatchdog.cs", Repository.Read("Directory.Build.targets"), StringComparison.Ordinal);
    }

    [Fact]
    public void Test_script_that_clears_the_environment_disables_real_watchdogs_again()
    {
        var scriptsClearingEnvironment = Repository.Files("tests", ".sh")
            .Where(static path => Repository.Read(path) is var text
                && (text.Contains("env -i", StringComparison.Ordinal) || text.Contains("--ignore-environment", StringComparison.Ordinal)))
            .ToList();

        Assert.NotEmpty(scriptsClearingEnvironment);
        Assert.All(scriptsClearingEnvironment, static path =>
            Assert.Contains(NoWatchdogVariable, Repository.Read(path), StringComparison.Ordinal));
    }

    [Fact]
    public void Only_the_keeper_program_creates_real_watchdogs_and_only_one_file_calls_ioctl_on_a_device()
    {
        static IEnumerable<string> FindFilesContaining(string text) =>
            Repository.Files("src", ".cs").Where(path => Repository.Read(path).Contains(text, StringComparison.Ordinal));

        Assert.Equal(["src/Failover/Keeper/Program.cs"], FindFilesContaining("new KernelWatchdogProvider("));
        Assert.Equal(["src/Platform/Linux/FileCalls.cs"], FindFilesContaining("\"ioctl\""));
        Assert.Equal(
            ["src/Failover/Keeper/Mounts/FileSystemShutdown.cs", "src/Failover/Keeper/Watchdog/KernelWatchdog.cs"],
            FindFilesContaining("FileCalls.Ioctl(").Order(StringComparer.Ordinal));   // the first opens only directories
    }
}

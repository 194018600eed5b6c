using Xunit;

namespace Membership.Repo.Tests;

/// <summary>Checks that no test can open a real watchdog device, which would reset the host that runs the tests.</summary>
public class WatchdogTests
{
    private const string Refusal = "MEMBERSHIP_NO_WATCHDOG";

    [Fact]
    public void Every_test_project_has_real_watchdogs_refused()
    {
        Assert.NotNull(Environment.GetEnvironmentVariable(Refusal));   // this project is built like every other test project
        Assert.Contains("tests/support/NoWatchdog.cs", Repository.Read("Directory.Build.targets"), StringComparison.Ordinal);
    }

    [Fact]
    public void A_script_of_the_tests_that_clears_the_environment_of_machines_refuses_them_anew()
    {
        var clearing = Repository.Files("tests", ".sh").Where(static path => Repository.Read(path).Contains("env -i", StringComparison.Ordinal)).ToList();

        Assert.NotEmpty(clearing);
        Assert.All(clearing, static path => Assert.Contains(Refusal, Repository.Read(path), StringComparison.Ordinal));
    }

    [Fact]
    public void Only_the_keeper_itself_has_real_ones_and_one_class_of_it_speaks_to_them()
    {
        static IEnumerable<string> Naming(string text) => Repository.Files("src", ".cs").Where(path => Repository.Read(path).Contains(text, StringComparison.Ordinal));

        Assert.Equal(["src/Keeper/Program.cs"], Naming("new KernelWatchdogProvider("));
        Assert.Equal(["src/Keeper/Watchdog/KernelWatchdog.cs"], Naming("\"ioctl\""));
    }
}

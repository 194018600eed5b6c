using Membership.Keeper.Processes;
using Membership.Keeper.Services;
using Membership.Keeper.Systemd;
using Membership.KeeperContract;

namespace Membership.Keeper.Tests;

/// <summary>Tests that a unit whose main process has exited is not taken for one that is being restarted.</summary>
[Collection(nameof(RealTimeWindows))]
public class ExitingUnitTests
{
    [Theory]
    [InlineData("", "signal", nameof(ServiceState.Exiting), false)]
    [InlineData("", "success", nameof(ServiceState.Exiting), true)]
    [InlineData("17", "success", nameof(ServiceState.Transitioning), false)]
    public void Deactivating_unit_is_in_transition_only_while_it_has_a_job(string job, string result, string state, bool isInOrder)
    {
        var status = new SystemdService(new SystemdSettings("web.service")).ParseStatus(
            new ExitStatus(0), $"LoadState=loaded\nActiveState=deactivating\nSubState=stop-sigterm\nResult={result}\nJob={job}\n");

        Assert.Equal((state, isInOrder), (status.State.ToString(), status.WasStoppedInOrder));
    }

    [SystemdFact]
    [Trait("Depth", "daemons")]
    public async Task Crash_is_a_failure_although_a_child_ignores_sigterm_without_a_time_limit()
    {
        using var systemd = await PrivateSystemd.StartAsync(
            "web.service",
            "[Service]\nTimeoutSec=infinity\nExecStart=/bin/sleep 1000\nExecStartPost=/bin/sh -c \"trap '' TERM; sleep 1000 &\"\n");
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.StartResourceAsync("web", 1, """{"unit":"web.service","check_interval_ms":50}""", type: "systemd");
        await daemon.WaitForRunningAsync(1);

        systemd.Systemctl("kill", "--kill-whom=main", "--signal=SIGKILL", "web.service");

        var trouble = await daemon.WaitForEventAsync<KeeperEvent.Troubled>();
        Assert.Equal(Trouble.Stopping, trouble.Trouble);
        Assert.StartsWith("unit web.service has exited (signal)", trouble.Reason, StringComparison.Ordinal);
        systemd.Systemctl("kill", "--signal=SIGKILL", "web.service");
        Assert.Equal(RunFailureKind.Exited, (await daemon.WaitForStoppedAsync(1)).Failure);
    }
}

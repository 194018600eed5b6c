using Membership.KeeperContract;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests a keeper that runs as a systemd unit. It must distinguish a stop from a restart, although systemd sends SIGTERM for both.</summary>
public class UnitTests
{
    private const string Unit = "keeper.service";

    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(20);

    [Theory]
    [InlineData("0::/system.slice/keeper.service", "keeper.service")]
    [InlineData("0::/system.slice/keeper.service/membership-12-3", "keeper.service")]   // while the keeper starts a program
    [InlineData("0::/user.slice/user-0.slice/user@0.service/app.slice/keeper.service/membership-12-3", "keeper.service")]
    [InlineData("4:memory:/\n1:name=systemd:/system.slice/keeper.service\n0::/", "keeper.service")]
    [InlineData("0::/user.slice/user-0.slice/session-1.scope", null)]
    public void Its_unit_is_found_by_its_group_also_from_one_below_that(string groups, string? unit) => Assert.Equal(unit, UnitJobs.FindUnit(groups.Split('\n')));

    [SystemdFact]
    public async Task A_restart_leaves_all_running_and_a_stop_gives_it_back_first()
    {
        using var systemd = await PrivateSystemd.StartAsync("db.service", "[Service]\nExecStart=/bin/true\nRestart=on-failure\n");
        await using var keeper = await KeeperRun.StartAsync(through: systemd.Through);
        await keeper.TerminateKeeperAsync();
        systemd.Describe(Unit, $"[Service]\nType=exec\nExecStart={keeper.CommandLine}\nKillMode=process\nTimeoutStopSec=60\n");
        Assert.Equal(0, systemd.Say("start", Unit).Code);
        await using (var daemon = await keeper.ReachAsync())
        {
            await daemon.StartScriptAsync("web", 1, "exec sleep 1000");
            await daemon.RunsAsync(1);
        }

        var program = Assert.Single(keeper.Marked());
        Assert.Equal(0, systemd.Say("restart", Unit).Code);
        await using var next = await keeper.ReachAsync();
        Assert.Equal([program], keeper.Marked());
        string Restarts() => systemd.Say("show", "--property=Restart", "--value", "db").Output.Trim();
        await next.LookAsync(1, new KeeperCommand.AddScanTarget("db", "systemd", """{"unit":"db.service"}"""));
        await Eventually.HoldsAsync("systemd load the drop-in for db", Deadline, () => Restarts() == "no");

        Assert.Equal(0, systemd.Say("stop", "--no-block", Unit).Code);
        await next.SeeAsync<KeeperEvent.Leaving>();
        Assert.Equal([program], keeper.Marked());   // keeps running until the daemon stops it, so that the handover is orderly
        await next.StopAsync("web", 1);
        await next.StoppedAsync(1);
        await Eventually.HoldsAsync("the keeper exit", Deadline, () => next.IsLost);
        Assert.Equal("on-failure", Restarts());
    }
}

using Membership.KeeperContract;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests that systemd's file descriptor store keeps the watchdog open while the keeper's unit restarts.</summary>
public class KeptWatchdogTests
{
    private const string Unit = "keeper.service";

    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(20);

    [SystemdFact]
    public async Task Systemd_keeps_it_open_for_the_next_keeper_which_says_so_in_its_first_word_and_a_stop_for_good_disarms_it()
    {
        using var systemd = await PrivateSystemd.StartAsync("other.service", "[Service]\nExecStart=/bin/true\n");
        await using var keeper = await StartUnitAsync(systemd);
        var watchdog = new WatchdogFile(keeper);
        await using (var daemon = await keeper.ReachAsync()) Assert.Equal(10_000, (await daemon.GuardAsync(watchdog.Path, isTrusted: true)).WatchdogMs);

        Assert.Equal(0, systemd.Say("kill", "--signal=KILL", Unit).Code);
        await Eventually.HoldsAsync("the keeper stop listening", Deadline, async () => !await IsThereAsync(keeper));
        await using var next = await keeper.ReachAsync();

        Assert.Equal(10_000, (await next.SeeAsync<KeeperEvent.Inventory>()).WatchdogMs);
        Assert.Equal(10_000, (await next.GuardAsync(watchdog.Path, isTrusted: true)).WatchdogMs);
        await watchdog.IsFedAsync();

        Assert.Equal(0, systemd.Say("stop", Unit).Code);
        Assert.True(watchdog.IsDisarmed);
    }

    [SystemdFact]
    public async Task A_keeper_that_is_stopped_while_something_exclusive_is_left_leaves_it_armed()
    {
        using var systemd = await PrivateSystemd.StartAsync("other.service", "[Service]\nExecStart=/bin/true\n");
        await using var keeper = await StartUnitAsync(systemd);
        var watchdog = new WatchdogFile(keeper);
        await using var daemon = await keeper.ReachAsync();
        await daemon.GuardAsync(watchdog.Path);
        await daemon.StartDiskAsync(await keeper.WriteAsync("disk", WatchdogFile.Disk), isExclusive: true);
        await daemon.RunsAsync(1);

        Assert.Equal(0, systemd.Say("stop", "--no-block", Unit).Code);
        await daemon.SeeAsync<KeeperEvent.Leaving>();
        await daemon.Link.SendAsync(new KeeperCommand.Leave(), CancellationToken.None);
        await Eventually.HoldsAsync("the keeper exit", Deadline, () => daemon.IsLost);

        await watchdog.StarvesAsync();
    }

    [SystemdFact]
    public async Task Systemd_is_asked_again_until_it_confirms_that_it_keeps_the_watchdog()
    {
        using var systemd = await PrivateSystemd.StartAsync("other.service", "[Service]\nExecStart=/bin/true\n");
        await using var keeper = await StartUnitAsync(systemd);
        var watchdog = new WatchdogFile(keeper);
        await using var daemon = await keeper.ReachAsync();
        void Run(params string[] command) => Command.Run(systemd.Through[0], [.. systemd.Through[1..], .. command]);
        Run("mount", "--bind", "/bin/false", "/usr/bin/systemctl");   // affects only the mount namespace of this private systemd

        var unanswered = await daemon.GuardAsync(watchdog.Path, isTrusted: true);
        Run("umount", "--lazy", "/usr/bin/systemctl");

        Assert.Equal(0, unanswered.WatchdogMs);
        Assert.Contains("; retrying", unanswered.Reason, StringComparison.Ordinal);
        await daemon.SeeAsync<KeeperEvent.WatchdogStatus>(static told => told.WatchdogMs == 10_000);
        Assert.Equal(0, systemd.Say("stop", Unit).Code);
    }

    private static async Task<KeeperRun> StartUnitAsync(PrivateSystemd systemd)
    {
        var keeper = await KeeperRun.StartAsync(through: systemd.Through, isWatched: true);
        await keeper.TerminateKeeperAsync();
        systemd.Describe(Unit, $"[Service]\nType=exec\nExecStart={keeper.CommandLine}\nKillMode=process\nRestart=always\nRestartSec=100ms\nNotifyAccess=main\nFileDescriptorStoreMax=1\n");
        Assert.Equal(0, systemd.Say("start", Unit).Code);
        return keeper;
    }

    private static async Task<bool> IsThereAsync(KeeperRun keeper)
    {
        try
        {
            await using var link = await KeeperConnection.ConnectAsync(keeper.Directory, CancellationToken.None);
            return true;
        }
        catch (System.Net.Sockets.SocketException)
        {
            return false;
        }
    }
}

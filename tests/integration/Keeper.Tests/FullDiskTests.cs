using Membership.KeeperContract;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests a keeper whose directory is on a full file system.</summary>
[Trait("Depth", "daemons")]
public class FullDiskTests
{
    private const string TmpfsSize = "256k";
    private const string PrintForever = "trap 'exit 0' TERM; while :; do echo \"line $((i = i + 1))\"; sleep 0.01; done";

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    [NetworkTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task On_a_full_disk_resources_keep_running_and_starts_fail_until_space_is_freed(bool restartKeeper)
    {
        await using var keeper = await KeeperHarness.StartAsync(tmpfsSize: TmpfsSize);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.StartShellProcessAsync("web", 1, PrintForever);
        await daemon.WaitForRunningAsync(1);

        FillDisk(keeper);
        await daemon.StartShellProcessAsync("other", 2, PrintForever);
        var refused = await daemon.WaitForStoppedAsync(2);
        if (restartKeeper)
        {
            await keeper.KillKeeperAsync();
            await keeper.StartKeeperAsync();
        }

        await using var nextDaemon = await keeper.ConnectDaemonAsync();
        var held = (await nextDaemon.WaitForEventAsync<KeeperEvent.Inventory>()).Resources;
        File.Delete(GetFillerPath(keeper));
        await nextDaemon.StartShellProcessAsync("other", 3, PrintForever);
        await nextDaemon.WaitForRunningAsync(3);
        await nextDaemon.StopResourceAsync("web", 1);
        await nextDaemon.WaitForStoppedAsync(1);

        Assert.Contains("No space left", refused.Reason, StringComparison.Ordinal);
        Assert.Contains(held, resource => resource is { StartNumber: 1, State: RunState.Running });
    }

    [NetworkFact]
    public async Task Every_resource_is_reported_as_not_ready_until_space_is_freed()
    {
        await using var keeper = await KeeperHarness.StartAsync(tmpfsSize: TmpfsSize);
        await using var daemon = await keeper.ConnectDaemonAsync();
        FillDisk(keeper);

        await daemon.WatchReadinessAsync(
            new("db", "process", """{"command":["/mnt/shared/bin/db"]}""", StartsAfterOthers: true),
            new("ip", "ip", """{"address":"192.0.2.7/24","interface":"no-such-nic"}"""));

        await daemon.WaitForReadinessAsync([new("db", NotReadyCause.StateUnwritable), new("ip", NotReadyCause.StateUnwritable)]);
        File.Delete(GetFillerPath(keeper));
        await daemon.WaitForReadinessAsync([new("ip", NotReadyCause.InterfaceMissing)]);
    }

    [NetworkFact]
    public async Task Process_is_not_blocked_when_its_output_exceeds_the_free_disk_space()
    {
        await using var keeper = await KeeperHarness.StartAsync(tmpfsSize: TmpfsSize);
        await using var daemon = await keeper.ConnectDaemonAsync();
        FillDisk(keeper);
        File.Delete(GetFillerPath(keeper));
        var done = Path.GetTempFileName();

        await daemon.StartShellProcessAsync(
            "loud", 1, $"head -c 3000000 /dev/zero | tr '\\\\0' 'a' | fold -w 99; echo done > {done}; exec sleep 1000");

        await Eventually.HoldsAsync("the process finish printing", WaitTimeout, () => new FileInfo(done).Length > 0);
        File.Delete(done);
    }

    [NetworkFact]
    public void Creating_the_lease_page_on_a_full_disk_throws()
    {
        var folder = Directory.CreateTempSubdirectory("keeper").FullName;
        ExternalCommand.Run("mount", "-t", "tmpfs", "-o", "size=4k", "tmpfs", folder);
        try
        {
            File.WriteAllBytes(Path.Combine(folder, "filler"), new byte[4096]);

            Assert.Throws<IOException>(() => LeasePage.Create(Path.Combine(folder, "lease")));
        }
        finally
        {
            ExternalCommand.Run("umount", folder);
            Directory.Delete(folder);
        }
    }

    private static string GetFillerPath(KeeperHarness keeper) => Path.Combine(keeper.Directory, "filler");

    private static void FillDisk(KeeperHarness keeper)
    {
        using var filler = File.Create(GetFillerPath(keeper), bufferSize: 0);
        var refused = Record.Exception(WriteUntilFull);
        Assert.IsType<IOException>(refused);

        void WriteUntilFull()
        {
            while (true) filler.Write(new byte[4096]);
        }
    }
}

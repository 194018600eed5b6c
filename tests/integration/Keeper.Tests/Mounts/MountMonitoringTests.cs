using Membership.KeeperContract;
using Membership.Namespaces;
using Target = Membership.KeeperContract.KeeperCommand.AddReadinessTarget;

namespace Membership.Keeper.Tests.Mounts;

/// <summary>Tests the periodic check of a mount resource, maintenance, scans and readiness.</summary>
[Collection(nameof(MountTestBed))]   // One at a time, because a scan for a label opens every loop device.
[Trait("Depth", "daemons")]
public class MountMonitoringTests
{
    private const string Often = ""","check_interval_ms":50""";

    [MountTheory]
    [Trait("Depth", "system")]
    [InlineData("""umount "$AT" """, "is not mounted at")]
    [InlineData("""mount -o remount,ro "$AT" """, "is read-only")]
    [InlineData("echo test >/sys/fs/ext4/${DEV#/dev/}/trigger_fs_error", "is read-only")]
    [InlineData("""mount -t tmpfs other "$AT" """, "other (tmpfs) is mounted at")]
    public async Task Check_fails_when_the_file_system_is_gone_covered_or_read_only(string fault, string reason)
    {
        await using var bed = await MountTestBed.StartAsync();
        await bed.MountAsync(bed.Settings(""","options":["errors=remount-ro"],"check_interval_ms":3600000"""));

        bed.Run(fault);
        await SetMaintenanceAsync(bed, true);   // Each change brings the next check forward.
        await bed.Daemon.WaitForEventAsync<KeeperEvent.Troubled>();
        await SetMaintenanceAsync(bed, false);

        Assert.Contains(reason, await bed.StopAfterFailureAsync(), StringComparison.Ordinal);
        Assert.False(bed.IsMounted);
        Assert.True(bed.IsDeviceFree);
    }

    [MountTheory]
    [Trait("Depth", "system")]
    [InlineData("""cat /dev/zero >"$AT/f" || true""", """rm "$AT/f" """, "is full")]
    [InlineData("""fsfreeze --freeze "$AT" """, """fsfreeze --unfreeze "$AT" """, "is frozen")]
    public async Task File_system_that_takes_no_writes_is_reported_and_stays_mounted(string fault, string repair, string text)
    {
        await using var bed = await MountTestBed.StartAsync();
        await bed.MountAsync(bed.Settings($""","check_timeout_ms":3000{Often}"""));
        var scans = 0UL;

        bed.Run(fault);
        try
        {
            await WaitForWarningAsync(isExpected: true);
        }
        finally
        {
            bed.Run(repair);
        }

        await WaitForWarningAsync(isExpected: false);
        await bed.UnmountAsync();

        Task WaitForWarningAsync(bool isExpected) => Eventually.HoldsAsync("the warning change", TimeSpan.FromSeconds(30), async () =>
            (await bed.Daemon.ScanAsync(++scans)).Remarks?.Any(each => each.Text.Contains(text, StringComparison.Ordinal)) == isExpected);
    }

    [MountFact]
    [Trait("Depth", "system")]
    public async Task Check_fails_when_the_device_cannot_be_read()
    {
        await using var bed = await MountTestBed.StartAsync();
        await bed.MountAsync(bed.Settings(Often));

        bed.Run($"truncate --size 0 $(losetup --noheadings --output BACK-FILE {bed.Device.Path}); losetup -c {bed.Device.Path}");

        Assert.Contains($"the device {bed.Device.Path} cannot be read", await bed.StopAfterFailureAsync(), StringComparison.Ordinal);
    }

    [MountFact]
    [Trait("Depth", "system")]
    public async Task Share_may_be_unmounted_and_mounted_by_hand_during_maintenance()
    {
        await using var bed = await MountTestBed.StartAsync();
        await bed.MountAsync(bed.Settings($""","fstype":"tmpfs"{Often}""", MountTestBed.Share));
        await SetMaintenanceAsync(bed, true);

        bed.Run("""until umount "$AT"; do :; done""");   // A check keeps the mount busy for a moment.
        await bed.WaitForProblemAsync(Trouble.StoppedOnHold);
        var first = bed.Daemon.Events.OfType<KeeperEvent.Running>().Single();
        bed.Run($"""mount -t tmpfs {MountTestBed.Share}/ "$AT" """);
        await bed.Daemon.WaitForEventAsync<KeeperEvent.Running>(each => !ReferenceEquals(each, first));

        await bed.UnmountAsync();
    }

    [MountFact(needs: "/dev/fuse")]
    [Trait("Depth", "system")]
    public async Task Hung_share_delays_no_other_resource_and_is_unmounted_by_force()
    {
        await using var bed = await MountTestBed.StartAsync();
        // A FUSE server that never answers.
        await bed.SpawnAsync($"""
            mkdir "$AT"; exec 3<>/dev/fuse
            mount -i -t fuse -o fd=3,rootmode=40000,user_id=0,group_id=0 {MountTestBed.Share} "$AT"; echo; exec cat
            """);
        var user = await bed.SpawnAsync("""exec python3 -uc 'import os; os.open(os.environ["AT"], os.O_PATH); input("\n")'""");
        var share = bed.Settings(""","fstype":"fuse","check_timeout_ms":200,"start_timeout_ms":1000""", MountTestBed.Share);
        Assert.Equal("active", await bed.ScanAsync(share));

        await bed.MountAsync(bed.Settings().Replace("mount point", "other", StringComparison.Ordinal), hold: 2);
        await bed.SpawnAsync("cd $DIR/other; echo; exec cat");
        await bed.RequestStopAsync(2);
        await bed.Daemon.WaitForStoppedAsync(2);
        Assert.False(user.HasExited);

        Assert.Contains("does not respond", await bed.FailToMountAsync(share), StringComparison.Ordinal);
        Assert.False(bed.IsMounted);
    }

    [MountFact]
    public async Task Scan_reports_a_device_as_inactive_only_if_it_is_absent_or_opens_exclusively()
    {
        await using var bed = await MountTestBed.StartAsync();
        var missing = bed.Settings(device: "/dev/no-such-disk");
        Assert.Equal(("inactive", "inactive"), (await bed.ScanAsync(), await bed.ScanAsync(missing)));

        bed.Run("""mkdir "$AT"; mount $DEV "$AT" """);
        Assert.Equal(("active", "unknown"), (await bed.ScanAsync(), await bed.ScanAsync(missing)));

        bed.Run("""umount "$AT"; mkdir $DIR/other; mount $DEV $DIR/other""");
        Assert.Equal("unknown", await bed.ScanAsync());

        var holder = await bed.SpawnAsync("exec unshare --mount --propagation private sh -c 'echo; exec cat'");
        bed.Run("umount $DIR/other");
        Assert.Equal("unknown", await bed.ScanAsync());

        holder.StandardInput.Close();
        await MountTestBed.WaitForExitAsync(holder);
        bed.Run("""mount -t tmpfs other "$AT" """);
        Assert.Equal("inactive", await bed.ScanAsync());
    }

    [MountFact]
    [Trait("Depth", "system")]
    public async Task Scan_tells_a_share_or_a_bound_directory_from_others()
    {
        await using var bed = await MountTestBed.StartAsync();
        var (share, bind) = (bed.Settings(device: MountTestBed.Share), bed.Settings(""","options":["bind"]""", $"{bed.Folder}/bin"));

        bed.Run($"""mkdir "$AT"; mount -t tmpfs {MountTestBed.Share} "$AT" """);
        Assert.Equal(("active", "inactive"), (await bed.ScanAsync(share), await bed.ScanAsync(bind)));

        bed.Run("""mount --bind $DIR/bin "$AT" """);
        Assert.Equal(("unknown", "active"), (await bed.ScanAsync(share), await bed.ScanAsync(bind)));
    }

    [MountFact]
    public async Task Missing_device_is_reported_unless_an_earlier_resource_may_provide_it()
    {
        await using var bed = await MountTestBed.StartAsync();
        var (missing, label) = (bed.Settings(device: "/dev/no-such-disk"), bed.Settings(device: $"LABEL=x{bed.Label}"));
        await bed.ScanAsync(label);
        KeeperCommand[] commands =
        [
            new Target("present", "mount", bed.Settings()), new Target("missing", "mount", missing), new Target("label", "mount", label),
            new Target("volume", "mount", missing, StartsAfterOthers: true), new KeeperCommand.WatchReadiness(),
        ];

        foreach (var command in commands) Assert.True(await bed.Daemon.Connection.SendAsync(command, CancellationToken.None));

        Assert.Equal(
            [new("missing", NotReadyCause.DeviceMissing), new("label", NotReadyCause.DeviceMissing)],
            (await bed.Daemon.WaitForEventAsync<KeeperEvent.Readiness>(static report => report.NotReady.Count > 0)).NotReady);
    }

    [MountFact]
    [Trait("Depth", "system")]
    public async Task Device_that_appears_after_a_failed_start_is_reported()
    {
        await using var bed = await MountTestBed.StartAsync();
        await bed.FailToMountAsync(bed.Settings(device: $"{bed.Folder}/volume"));

        bed.Run("ln -s $DEV $DIR/volume");

        Assert.Equal(1UL, (await bed.Daemon.WaitForEventAsync<KeeperEvent.PrerequisitesRestored>()).StartNumber);
    }

    private static async Task SetMaintenanceAsync(MountTestBed bed, bool inMaintenance) => Assert.True(
        await bed.Daemon.Connection.SendAsync(new KeeperCommand.SetHold("data1", 1, inMaintenance), CancellationToken.None));
}

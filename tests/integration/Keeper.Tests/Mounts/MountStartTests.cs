using Membership.KeeperContract;
using Membership.Namespaces;

namespace Membership.Keeper.Tests.Mounts;

/// <summary>Tests how a mount resource starts, and what it refuses.</summary>
[Collection(nameof(MountTestBed))]   // One at a time, because a scan for a label opens every loop device.
[Trait("Depth", "daemons")]
public class MountStartTests
{
    [MountFact]
    public async Task Device_is_mounted_by_path_UUID_and_label_and_keeps_its_data()
    {
        await using var bed = await MountTestBed.StartAsync();
        var uuid = bed.Run("blkid -p -o value -s UUID $DEV").Trim();
        string[] devices = [bed.Device.Path, $"UUID={uuid}", $"LABEL={bed.Label}"];

        foreach (var (index, device) in devices.Index())
        {
            await bed.MountAsync(bed.Settings(""","options":["noexec"]""", device), (ulong)index + 1);
            Assert.Contains("noexec", bed.Table.FindAt(bed.At)?.Options ?? []);
            Assert.Equal($"{index + 1}\n", bed.Run("""echo >>"$AT/lines"; wc -l <"$AT/lines" """));
            await bed.UnmountAsync((ulong)index + 1);
        }

        Assert.Empty(Directory.GetFiles(bed.Keeper.Directory, "mount.*"));
    }

    [MountFact]
    public async Task Read_only_mount_that_is_not_exclusive_does_not_replay_its_journal()
    {
        await using var bed = await MountTestBed.StartAsync();
        bed.Run("debugfs -w -R 'feature needs_recovery' $DEV");
        var before = bed.Run("cksum <$DEV");

        Assert.Equal(before, await MountAndSumAsync(1, isExclusive: false));
        Assert.NotEqual(before, await MountAndSumAsync(2, isExclusive: true));

        async Task<string> MountAndSumAsync(ulong hold, bool isExclusive)
        {
            var settings = bed.Settings(""","options":["ro","commit=30"]""");
            var start = new KeeperCommand.Start($"data{hold}", hold, "mount", settings, 10_000, Exclusive: isExclusive);
            Assert.True(await bed.Daemon.Connection.SendAsync(start, CancellationToken.None));
            await bed.Daemon.WaitForRunningAsync(hold);
            await bed.UnmountAsync(hold);
            return bed.Run("cksum <$DEV");
        }
    }

    [MountFact]
    public async Task Start_that_cannot_work_fails_with_the_reason_and_touches_nothing()
    {
        await using var bed = await MountTestBed.StartAsync();
        bed.Run("ln -s / $DIR/link");
        (string Settings, string Reason)[] cases =
        [
            (bed.Settings(device: "/dev/no-such-disk"), "device /dev/no-such-disk does not exist on this node"),
            (bed.Settings(device: $"LABEL=x{bed.Label}"), "does not exist on this node"),
            (bed.Settings(device: bed.Image), "is not a block device"),
            (bed.Settings(device: bed.Folder), "add options: [bind]"),
            (bed.Settings(""","options":["bind"]""", bed.Image), "is not a directory"),
            (bed.Settings(""","options":["no-such-option"]"""), "mount exited with code 32: mount: "),
            (bed.Settings().Replace("mount point", "link/etc", StringComparison.Ordinal), "contains a symbolic link; set at: /etc"),
            (bed.Settings().Replace("mount point", "image", StringComparison.Ordinal), "image is a file"),
            (bed.Settings().Replace(bed.At, "/", StringComparison.Ordinal), "at must be a normalized absolute path other than /"),
            (bed.Settings().Replace(bed.At, bed.Keeper.Directory, StringComparison.Ordinal), "contains the keeper's directory"),
        ];

        foreach (var (index, (settings, reason)) in cases.Index())
            Assert.Contains(reason, await bed.FailToMountAsync(settings, (ulong)index + 1), StringComparison.Ordinal);

        Assert.True(bed.IsDeviceFree);
    }

    [MountFact]
    public async Task Mount_that_is_already_there_is_adopted_and_any_other_is_left_alone()
    {
        await using var bed = await MountTestBed.StartAsync();
        bed.Run("""mkdir "$AT"; mount -t tmpfs other "$AT" """);

        Assert.Contains("other (tmpfs) is already mounted", await bed.FailToMountAsync(), StringComparison.Ordinal);

        bed.Run("""umount "$AT"; mount $DEV "$AT" """);
        var user = await bed.SpawnAsync("""cd "$AT"; echo; exec cat""");
        await bed.MountAsync(hold: 2);
        Assert.False(user.HasExited);
        Assert.Single(bed.Table.Entries, mount => mount.MountPoint == bed.At);
        await bed.UnmountAsync(2);
    }

    [MountFact]
    [Trait("Depth", "system")]
    public async Task Device_that_is_mounted_elsewhere_is_not_mounted_and_its_hold_ends_in_doubt()
    {
        await using var bed = await MountTestBed.StartAsync();
        var user = await bed.SpawnAsync("mkdir $DIR/other; mount $DEV $DIR/other; cd $DIR/other; echo; exec cat");

        await bed.RequestStartAsync(stopTimeoutMs: 100);
        var stopped = await bed.Daemon.WaitForStoppedAsync(1);

        Assert.True(stopped is { Failed: true, InDoubt: true });
        Assert.Contains($"is mounted at {bed.Folder}/other", stopped.Reason, StringComparison.Ordinal);
        Assert.False(bed.IsMounted);
        user.StandardInput.Close();
        Assert.Equal(0, await MountTestBed.WaitForExitAsync(user));
        bed.Run("umount $DIR/other");
    }

    [MountFact]
    [Trait("Depth", "system")]
    public async Task Label_of_two_devices_is_refused()
    {
        await using var bed = await MountTestBed.StartAsync();
        using var second = new LoopDevice(bed.Image);
        bed.Run("[ ! -d /run/udev ] || { mount -t tmpfs none /run/udev; mount -t tmpfs none /dev/disk; }");
        var settings = bed.Settings(device: $"LABEL={bed.Label}");

        Assert.Equal("unknown", await bed.ScanAsync(settings));
        await bed.RequestStartAsync(settings);
        Assert.Contains("matches 2 devices", await bed.WaitForProblemAsync(Trouble.Stuck), StringComparison.Ordinal);
        second.Dispose();
        await bed.WaitForFailureAsync();
    }

    [MountTheory]
    [Trait("Depth", "system")]
    [InlineData("", true)]
    [InlineData(""","fstype":"ext4" """, true)]
    [InlineData(""","fsck":"never" """, false)]
    [InlineData(""","options":["ro"]""", false)]
    [InlineData(""","options":["ro"],"fsck":"always" """, true)]
    public async Task File_system_with_recorded_errors_is_repaired_unless_it_is_read_only_or_fsck_is_off(string extra, bool isRepaired)
    {
        await using var bed = await MountTestBed.StartAsync();
        bed.Run("debugfs -w -R 'ssv state 3' $DEV");

        await bed.MountAsync(bed.Settings(extra));
        await bed.UnmountAsync();

        Assert.Equal(!isRepaired, bed.Run("dumpe2fs -h $DEV").Contains("with errors", StringComparison.Ordinal));
    }

    [MountFact]
    [Trait("Depth", "system")]
    public async Task File_system_that_fsck_cannot_repair_is_not_mounted()
    {
        await using var bed = await MountTestBed.StartAsync();
        bed.Run("printf 'clri <2>\\nssv state 3\\n' | debugfs -w $DEV");

        var reason = await bed.FailToMountAsync();

        Assert.Contains($"run fsck {bed.Device.Path} by hand", reason, StringComparison.Ordinal);
        var log = await File.ReadAllTextAsync(Path.Combine(bed.Keeper.Directory, "log", "data1.log"));
        Assert.Contains("UNEXPECTED INCONSISTENCY", log, StringComparison.Ordinal);
        Assert.True(bed.IsDeviceFree);
    }

    [MountTheory]
    [Trait("Depth", "system")]
    [InlineData("fsck", "sleep 1000", "fsck did not finish")]
    [InlineData("mount", "sleep 1000", "mount did not finish")]
    [InlineData("mount", "$REAL \"$@\"; sleep 1000", "mount did not finish")]
    [InlineData("mount", "exit 0", "mount reported success, but nothing is mounted")]
    [InlineData("mount", "setsid sh -c 'while :; do \"$0\" \"$@\"; sleep 0.1; done' $REAL \"$@\" & exit 1", "mount exited with code 1")]
    public async Task Command_that_hangs_or_lies_fails_the_start_and_leaves_nothing_behind(string program, string script, string reason)
    {
        await using var bed = await MountTestBed.StartAsync();
        bed.ReplaceProgram(program, script);

        Assert.Contains(reason, await bed.FailToMountAsync(bed.Settings(""","start_timeout_ms":2000""")), StringComparison.Ordinal);

        Assert.Empty(bed.Keeper.ListResourceProcesses());
        Assert.True(bed.IsDeviceFree);
    }

    [MountFact]
    [Trait("Depth", "system")]
    public async Task Lease_expiry_during_fsck_ends_the_start()
    {
        await using var bed = await MountTestBed.StartAsync();
        var fsck = bed.ReplaceProgram("fsck", "touch $0.runs; sleep 1000");
        await bed.RequestStartAsync();
        await MountTestBed.WaitForFileAsync($"{fsck}.runs");

        bed.Keeper.Lease.WriteDeadline(0);

        Assert.True((await bed.Daemon.WaitForStoppedAsync(1)).LeaseEnded);
        Assert.Empty(bed.Keeper.ListResourceProcesses());
        Assert.True(bed.IsDeviceFree);
    }

    [MountFact]
    [Trait("Depth", "system")]
    public async Task Restarted_keeper_waits_for_the_mount_command_of_its_predecessor()
    {
        await using var bed = await MountTestBed.StartAsync();
        var mount = bed.ReplaceProgram("mount", "touch $0.runs; until [ -e $0.go ]; do sleep 0.02; done; exec $REAL \"$@\"");
        await bed.RequestStartAsync();
        await MountTestBed.WaitForFileAsync($"{mount}.runs");

        await bed.RestartKeeperAsync();
        await File.WriteAllTextAsync($"{mount}.go", "");

        await bed.Daemon.WaitForRunningAsync(1);
        await bed.UnmountAsync();
    }

    [MountFact]
    [Trait("Depth", "system")]
    public async Task Device_of_the_operating_system_is_never_adopted()
    {
        await using var bed = await MountTestBed.StartAsync();
        var bystander = await bed.SpawnAsync("""mkdir "$AT"; mount $DEV "$AT"; mount $DEV /var; cd /var; echo; exec cat""");

        Assert.Equal("unknown", await bed.ScanAsync());
        await bed.RequestStartAsync(stopTimeoutMs: 100);

        Assert.Contains("operating system", await bed.WaitForFailureAsync(), StringComparison.Ordinal);
        Assert.True((await bed.Daemon.WaitForStoppedAsync(1)).InDoubt);
        Assert.True(bed.IsMounted);
        Assert.False(bystander.HasExited);
    }

    [MountFact("xfs")]
    [Trait("Depth", "system")]
    public async Task Xfs_is_not_checked_and_fails_when_it_shuts_down()
    {
        await using var bed = await MountTestBed.StartAsync("xfs");
        bed.ReplaceProgram("fsck", "exit 8");
        await bed.MountAsync(bed.Settings(""","check_interval_ms":50"""));

        bed.Run("""xfs_io -x -c shutdown "$AT" """);

        Assert.Contains("Input/output error", await bed.StopAfterFailureAsync(), StringComparison.Ordinal);
        Assert.True(bed.IsDeviceFree);
    }

    [MountFact("btrfs")]
    [Trait("Depth", "system")]
    public async Task Btrfs_is_recognized_although_its_mounts_do_not_show_the_device_number()
    {
        await using var bed = await MountTestBed.StartAsync("btrfs");
        bed.Run("""mkdir "$AT"; mount $DEV "$AT"; btrfs subvolume create "$AT/data"; umount "$AT" """);
        var settings = bed.Settings(""","options":["subvol=data"]""");
        await bed.MountAsync(settings);
        await bed.SpawnAsync("""cd "$AT"; echo; exec cat""");

        Assert.Equal("active", await bed.ScanAsync(settings));
        await bed.UnmountAsync();
    }

    [MountFact]
    public async Task Two_paths_to_one_disk_have_the_same_claim_and_nothing_is_mounted_before_it_is_accepted()
    {
        await using var bed = await MountTestBed.StartAsync();
        bed.Run("ln -s $DEV $DIR/alias");
        List<string> claims = [];

        foreach (var (hold, device) in new[] { (1UL, bed.Device.Path), (2UL, $"{bed.Folder}/alias") })
        {
            var start = new KeeperCommand.Start($"data{hold}", hold, "mount", bed.Settings(device: device), 10_000) { Claims = [] };
            Assert.True(await bed.Daemon.Connection.SendAsync(start, CancellationToken.None));
            Assert.False((await bed.Daemon.WaitForStoppedAsync(hold)).Failed);
            claims.Add(
                Assert.Single(bed.Daemon.Events.OfType<KeeperEvent.ClaimsResolved>().Single(each => each.StartNumber == hold).Claims));
        }

        Assert.Equal(claims[0], claims[1]);
        Assert.False(bed.IsMounted);
    }
}

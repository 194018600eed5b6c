using Membership.KeeperContract;

namespace Membership.Keeper.Tests.Mounts;

/// <summary>Tests that a stop releases the file system completely or fails, and ends no process without need.</summary>
[Collection(nameof(MountTestBed))]   // One at a time, because a scan for a label opens every loop device.
[Trait("Depth", "daemons")]
public class MountStopTests
{
    private const int Terminated = 128 + 15, Killed = 128 + 9;
    private const string IgnoreTerm = """cd "$AT"; trap '' TERM; echo; exec cat""";

    [MountFact]
    public async Task Users_get_SIGTERM_then_SIGKILL_and_other_processes_get_nothing()
    {
        await using var bed = await MountTestBed.StartAsync();
        await bed.MountAsync(stopTimeoutMs: 1000);
        var (polite, stubborn) = (await bed.SpawnAsync("""exec 3>"$AT/file"; echo; exec cat"""), await bed.SpawnAsync(IgnoreTerm));
        var bystander = await bed.SpawnAsync("cd $DIR; echo; exec cat");

        await bed.UnmountAsync();

        Assert.Equal((Terminated, Killed), (await MountTestBed.WaitForExitAsync(polite), await MountTestBed.WaitForExitAsync(stubborn)));
        Assert.False(bystander.HasExited);
    }

    [MountFact]
    public async Task Superseded_mount_discards_its_pending_writes()
    {
        await using var bed = await MountTestBed.StartAsync();
        await bed.MountAsync();
        bed.Run("""echo old >"$AT/file"; sync "$AT/file"; echo new | dd of="$AT/file" conv=notrunc status=none""");

        Assert.True(await bed.Daemon.Connection.SendAsync(new KeeperCommand.Stop("data1", 1, 0) { IsSuperseded = true }, default));
        await bed.Daemon.WaitForStoppedAsync(1);

        await bed.Keeper.WaitForLogAsync("discarded the pending writes");
        await bed.MountAsync(hold: 2);
        Assert.Equal("old", bed.Run("""cat "$AT/file" """).Trim());
    }

    [MountFact]
    public async Task Failed_stop_names_the_loop_device_that_keeps_the_file_system_busy()
    {
        await using var bed = await MountTestBed.StartAsync();
        await bed.MountAsync(stopTimeoutMs: 500);
        var loop = bed.Run("""truncate -s 1M "$AT/inner"; losetup --find --show "$AT/inner" """).Trim();
        try
        {
            await bed.RequestStopAsync();

            Assert.Contains($"losetup -d {loop}", await bed.WaitForProblemAsync(Trouble.Stuck), StringComparison.Ordinal);
        }
        finally
        {
            bed.Run($"losetup --detach {loop}");
        }

        await bed.Daemon.WaitForStoppedAsync(1);
    }

    [MountTheory]
    [Trait("Depth", "system")]
    [InlineData("""cp /bin/cat "$AT"; echo | cat - /dev/null >$DIR/line; exec "$AT/cat" $DIR/line -""")]
    [InlineData("""exec python3 -uc 'import ctypes, os; f = os.open(os.environ["AT"] + "/f", os.O_CREAT); ctypes.CDLL(None).mmap(0, 9, 1, 1, f, 0); os.close(f); input("\n")'""")]
    [InlineData(
        """exec python3 -uc 'import os, socket; s = socket.socket(socket.AF_UNIX); s.bind(os.environ["AT"] + "/s"); input("\n")'""")]
    [InlineData("""cd "$AT"; umount --lazy "$AT"; echo; exec cat""")]
    [InlineData("""mkdir "$AT/sub"; mount -t tmpfs none "$AT/sub"; cd "$AT/sub"; echo; exec cat""")]
    [InlineData("""mount -t tmpfs none "$AT"; cd "$AT"; echo; exec cat""")]
    [InlineData("""mkdir $DIR/view "$AT/sub"; mount --bind "$AT/sub" $DIR/view; cd $DIR/view; echo; exec cat""")]
    [InlineData("""exec unshare --mount --propagation slave sh -c 'cd "$AT"; echo; exec cat'""")]
    [InlineData("""exec unshare --mount --propagation private sh -c 'cd "$AT"; echo; exec cat'""")]
    // The kernel locks the mounts that a user namespace inherits, and the keeper cannot address those of a chroot.
    [InlineData("""exec unshare --user --map-root-user --mount --propagation private sh -c 'echo; exec cat'""")]
    [InlineData("""exec unshare --mount --propagation private python3 -uc 'import os; os.chroot(os.environ["DIR"]); input("\n")'""")]
    public async Task Process_that_keeps_the_file_system_alive_is_ended(string script)
    {
        await using var bed = await MountTestBed.StartAsync();
        await bed.MountAsync();
        var user = await bed.SpawnAsync(script);

        await bed.UnmountAsync();

        Assert.Equal(Terminated, await MountTestBed.WaitForExitAsync(user));
    }

    [MountFact]
    public async Task Copy_in_another_mount_namespace_is_unmounted_and_its_processes_live_on()
    {
        await using var bed = await MountTestBed.StartAsync();
        await bed.MountAsync();
        var bystander = await bed.SpawnAsync("exec unshare --mount --propagation private sh -c 'echo; exec cat'");

        await bed.UnmountAsync();

        Assert.False(bystander.HasExited);
    }

    [MountFact]
    [Trait("Depth", "system")]
    public async Task Copy_in_a_container_with_its_own_process_ids_is_released()
    {
        await using var bed = await MountTestBed.StartAsync();
        await bed.MountAsync(stopTimeoutMs: 2000);
        await bed.SpawnAsync("exec unshare --pid --fork --kill-child unshare --mount-proc sh -c 'echo; exec cat'");

        await bed.UnmountAsync();
    }

    [MountFact]
    [Trait("Depth", "system")]
    public async Task Unmounting_a_bound_tree_leaves_the_original_and_its_users_alone()
    {
        await using var bed = await MountTestBed.StartAsync();
        await bed.MountAsync();
        var bystander = await bed.SpawnAsync("""
            mkdir $DIR/dev "$AT/dev"; mount -t tmpfs none $DIR/dev; mkdir $DIR/dev/pts; mount -t tmpfs none $DIR/dev/pts
            exec unshare --mount --propagation slave sh -c 'cd $DIR/dev/pts; echo; exec cat'
            """);
        bed.Run("""mount --rbind $DIR/dev "$AT/dev" """);
        await bed.SpawnAsync("""cd "$AT/dev/pts"; echo; exec cat""");

        await bed.UnmountAsync();

        Assert.NotNull(bed.Table.FindAt($"{bed.Folder}/dev/pts"));
        Assert.False(bystander.HasExited);
    }

    [MountFact]
    public async Task Stop_fails_while_the_device_does_not_open_exclusively_although_no_mount_is_visible()
    {
        await using var bed = await MountTestBed.StartAsync();
        await bed.MountAsync(stopTimeoutMs: 100);
        // A mount namespace without a process is invisible.
        var member = await bed.SpawnAsync("exec unshare --mount --propagation private sh -c 'echo; exec cat'");
        var holder = await bed.SpawnAsync($"exec 3</proc/{member.Id}/ns/mnt; echo; exec cat");
        member.StandardInput.Close();
        await MountTestBed.WaitForExitAsync(member);

        await bed.RequestStopAsync();

        Assert.Contains($"{bed.Device.Path} is in use", await bed.WaitForProblemAsync(Trouble.Stuck), StringComparison.Ordinal);
        Assert.False(bed.IsMounted);
        holder.StandardInput.Close();
        await bed.Daemon.WaitForStoppedAsync(1);
    }

    [MountFact]
    [Trait("Depth", "system")]
    public async Task Daemon_is_never_killed_and_the_mount_is_never_detached_lazily()
    {
        await using var bed = await MountTestBed.StartAsync();
        await bed.MountAsync(stopTimeoutMs: 100);
        var daemon = await bed.SpawnAsync("""cp /bin/cat $DIR/membershipd; echo >$DIR/line; cd "$AT"; exec $DIR/membershipd $DIR/line -""");

        await bed.RequestStopAsync();

        Assert.Contains(
            $"used by membershipd ({daemon.Id}), which the keeper never kills", await bed.WaitForProblemAsync(Trouble.Stuck),
            StringComparison.Ordinal);
        Assert.True(bed.IsMounted);
        daemon.StandardInput.Close();
        Assert.Equal(0, await MountTestBed.WaitForExitAsync(daemon));
        await bed.Daemon.WaitForStoppedAsync(1);
    }

    [MountTheory]
    [Trait("Depth", "system")]
    [InlineData("sleep 1000", "umount did not finish")]
    [InlineData("exit 0", "umount reported success, but")]
    public async Task Umount_that_hangs_or_lies_fails_the_stop_and_a_restarted_keeper_completes_it(string script, string reason)
    {
        await using var bed = await MountTestBed.StartAsync();
        await bed.MountAsync(stopTimeoutMs: 1000);
        await bed.SpawnAsync("exec unshare --mount --propagation private sh -c 'echo; exec cat'");
        bed.ReplaceProgram("umount", $"[ -e $0.works ] && exec $REAL \"$@\"; {script}");

        await bed.RequestStopAsync();
        Assert.Contains(reason, await bed.WaitForProblemAsync(Trouble.Stuck), StringComparison.Ordinal);
        await bed.RestartKeeperAsync();
        await File.WriteAllTextAsync($"{bed.Folder}/bin/umount.works", "");

        await bed.Daemon.WaitForStoppedAsync(1);
        Assert.True(bed.IsDeviceFree);
        Assert.Empty(bed.Keeper.ListResourceProcesses());
    }

    [MountFact]
    public async Task Restarted_keeper_adopts_the_mount_and_kills_its_users_at_once_when_the_lease_expires()
    {
        await using var bed = await MountTestBed.StartAsync();
        await bed.MountAsync();
        var user = await bed.SpawnAsync("""cd "$AT"; echo; exec cat""");
        await bed.RestartKeeperAsync();
        Assert.Equal(RunState.Running, Assert.Single((await bed.Daemon.WaitForEventAsync<KeeperEvent.Inventory>()).Resources).State);

        bed.Keeper.Lease.WriteDeadline(0);

        Assert.True((await bed.Daemon.WaitForStoppedAsync(1)).LeaseEnded);
        Assert.Equal(Killed, await MountTestBed.WaitForExitAsync(user));
        Assert.True(bed.IsDeviceFree);
    }

    [MountFact(needs: "/sys/block/loop0/diskseq")]
    [Trait("Depth", "system")]
    public async Task Another_device_that_has_taken_over_the_number_is_left_alone()
    {
        await using var bed = await MountTestBed.StartAsync();
        bed.Run("ln -s $DEV $DIR/volume");
        await bed.MountAsync(bed.Settings(""","check_interval_ms":3600000""", $"{bed.Folder}/volume"));
        var bystander = await bed.SpawnAsync("""
            umount "$AT"; rm $DIR/volume; losetup --detach $DEV; losetup $DEV $DIR/image
            mkdir $DIR/other; mount $DEV $DIR/other; cd $DIR/other; echo; exec cat
            """);

        await bed.RequestStopAsync();

        await bed.Daemon.WaitForStoppedAsync(1);
        Assert.NotNull(bed.Table.FindAt($"{bed.Folder}/other"));
        Assert.False(bystander.HasExited);
    }

    [MountFact]
    [Trait("Depth", "system")]
    public async Task Stop_of_a_bind_mount_ends_its_users_but_not_those_of_the_source()
    {
        await using var bed = await MountTestBed.StartAsync();
        var bystander = await bed.SpawnAsync("mkdir $DIR/source; cd $DIR/source; echo hello >file; echo; exec cat");
        await bed.MountAsync(bed.Settings(""","options":["bind","ro"],"copy":{"index":0,"count":2}""", $"{bed.Folder}/source"));
        Assert.Equal("hello\n", bed.Run("""cat "$AT/file" """));
        var user = await bed.SpawnAsync("""exec unshare --mount --propagation slave sh -c 'cd "$AT"; echo; exec cat'""");
        bed.Run("mv $DIR/source $DIR/renamed");

        await bed.UnmountAsync();

        Assert.Equal(Terminated, await MountTestBed.WaitForExitAsync(user));
        Assert.False(bystander.HasExited);
    }
}

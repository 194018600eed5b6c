using Membership.KeeperContract;

namespace Membership.Keeper.Tests.Mounts;

/// <summary>Tests that no resource starts on the directory beneath its mount.</summary>
public class MountGuardTests
{
    [MountFact]
    [Trait("Depth", "system")]
    public async Task Start_after_an_unnoticed_unmount_has_the_mount_checked_and_waits_for_it()
    {
        await using var bed = await MountTestBed.StartAsync();
        await bed.MountAsync(bed.Settings(""","check_interval_ms":3600000"""));
        bed.Run("""umount "$AT" """);

        await bed.Daemon.Connection.SendAsync(CreateStart(bed, "touch started"), CancellationToken.None);

        Assert.Contains("is not mounted", await bed.WaitForProblemAsync(Trouble.Stopping), StringComparison.Ordinal);
        bed.Run("""mount $DEV "$AT" """);
        await bed.Daemon.WaitForRunningAsync(2);
        Assert.Equal("", bed.Run("""test -e "$AT/started"; until umount "$AT"; do :; done; ls "$AT" """).Trim());
    }

    [MountFact]
    [Trait("Depth", "system")]
    public async Task Start_fails_if_the_mount_stays_away()
    {
        await using var bed = await MountTestBed.StartAsync();
        Directory.CreateDirectory(bed.At);

        await bed.Daemon.Connection.SendAsync(CreateStart(bed, "touch started"), CancellationToken.None);

        Assert.Contains($"nothing is mounted at {bed.At}", await bed.WaitForFailureAsync(2), StringComparison.Ordinal);
        Assert.Empty(Directory.GetFiles(bed.At));
    }

    [MountFact]
    [Trait("Depth", "system")]
    public async Task File_system_cannot_be_unmounted_in_the_middle_of_a_start()
    {
        await using var bed = await MountTestBed.StartAsync();
        await bed.MountAsync(bed.Settings(""","check_interval_ms":3600000"""));

        await bed.Daemon.Connection.SendAsync(CreateStart(bed, "cd /; ! umount \"$AT\""), CancellationToken.None);

        await bed.Daemon.WaitForRunningAsync(2);
        await bed.UnmountAsync();
    }

    /// <summary>Returns the start of a script that runs a shell command in the mount point.</summary>
    private static KeeperCommand.Start CreateStart(MountTestBed bed, string command)
    {
        var script = Path.Combine(bed.Folder, "service");
        ExecutableFile.Write(script, $"""
            #!/bin/sh
            AT='{bed.At}'
            case $1 in
                start) cd "$AT"; {command} && touch $0.runs ;;
                stop) rm -f $0.runs ;;
                status) test -e $0.runs || exit 3 ;;
            esac

            """);
        return new("db", 2, "script", $$"""{"script":"{{script}}"}""", 1000) { MountPoints = [bed.At] };
    }
}

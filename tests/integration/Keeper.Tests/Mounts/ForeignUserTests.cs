using Membership.KeeperContract;

namespace Membership.Keeper.Tests.Mounts;

/// <summary>Tests which processes on a file system keep a retry waiting.</summary>
public class ForeignUserTests
{
    private const string Shell = """cd "$AT"; echo; exec cat""";

    [MountTheory]
    [Trait("Depth", "system")]
    [InlineData(false, "")]
    [InlineData(true, "")]
    [InlineData(true, "unshare --mount ")]
    public async Task Retry_names_a_foreign_process_without_its_arguments_and_waits_for_its_end(bool isShare, string wrapper)
    {
        await using var bed = await MountTestBed.StartAsync();
        await bed.MountAsync(isShare ? bed.Settings(""","fstype":"tmpfs" """, MountTestBed.Share) : null);
        var restore = await bed.SpawnAsync(
            $"""exec {wrapper}python3 -c 'import os, sys; os.chdir(os.environ["AT"]); print(flush=True); sys.stdin.read()' password""");

        await StartAsync(bed, number: 2, isRetry: true);

        Assert.Equal(
            $"{bed.At} is in use by python3 ({restore.Id}), which the cluster did not start",
            await bed.WaitForProblemAsync(Trouble.DiskInUse));
        Assert.False(restore.HasExited);
        restore.StandardInput.Close();
        Assert.False((await bed.Daemon.WaitForStoppedAsync(2)).Failed);
        Assert.False(File.Exists(GetScript(bed) + ".calls"));
        await StartAsync(bed, number: 3, isRetry: true);
        await bed.Daemon.WaitForRunningAsync(3);
    }

    [MountFact]
    [Trait("Depth", "system")]
    public async Task Ordinary_start_does_not_wait_for_a_shell()
    {
        await using var bed = await MountTestBed.StartAsync();
        await bed.MountAsync();
        await bed.SpawnAsync(Shell);

        await StartAsync(bed, number: 2, isRetry: false);

        await bed.Daemon.WaitForRunningAsync(2);
    }

    [MountFact]
    [Trait("Depth", "system")]
    public async Task Retry_does_not_wait_for_another_resource_even_after_a_restart_of_the_keeper()
    {
        await using var bed = await MountTestBed.StartAsync();
        await bed.MountAsync();
        await bed.Daemon.StartShellProcessAsync("web", 2, $"cd '{bed.At}'; env -i sleep 1000 & touch '{bed.Folder}/ready'; wait");
        await bed.Daemon.WaitForRunningAsync(2);
        await MountTestBed.WaitForFileAsync(Path.Combine(bed.Folder, "ready"));
        await bed.RestartKeeperAsync();

        await StartAsync(bed, number: 3, isRetry: true);

        await bed.Daemon.WaitForRunningAsync(3);
    }

    [MountFact]
    [Trait("Depth", "system")]
    public async Task Restart_of_the_keeper_during_the_wait_runs_no_action_and_is_no_failure()
    {
        await using var bed = await MountTestBed.StartAsync();
        await bed.MountAsync();
        var shell = await bed.SpawnAsync(Shell);
        await StartAsync(bed, number: 2, isRetry: true);
        await bed.WaitForProblemAsync(Trouble.DiskInUse);

        await bed.RestartKeeperAsync();
        await bed.Daemon.StopResourceAsync("db", 2);

        Assert.False((await bed.Daemon.WaitForStoppedAsync(2)).Failed);
        Assert.False(File.Exists(GetScript(bed) + ".calls"));
        Assert.False(shell.HasExited);
    }

    private static string GetScript(MountTestBed bed) => Path.Combine(bed.Folder, "service");

    private static async Task StartAsync(MountTestBed bed, ulong number, bool isRetry)
    {
        ExecutableFile.Write(GetScript(bed), """
            #!/bin/sh
            echo $1 >>$0.calls
            case $1 in
                start) touch $0.runs ;;
                stop) rm -f $0.runs ;;
                status) test -e $0.runs || exit 3 ;;
            esac

            """);
        var start = new KeeperCommand.Start("db", number, "script", $$"""{"script":"{{GetScript(bed)}}"}""", 1000)
        {
            MountPoints = [bed.At],
            IdleMountPoints = isRetry ? [bed.At] : null,
        };
        await bed.Daemon.Connection.SendAsync(start, CancellationToken.None);
    }
}

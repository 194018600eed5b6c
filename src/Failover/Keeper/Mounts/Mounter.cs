using System.Text;
using Membership.Keeper.Resources;
using Membership.Linux;

namespace Membership.Keeper.Mounts;

/// <summary>Starts a mount resource: adopts the mount if it is already there, and otherwise checks and mounts the file system.</summary>
/// <param name="keeperDirectory">The keeper's runtime directory, whose file system no resource may unmount.</param>
internal sealed class Mounter(
    MountSettings settings, RunContext run, MountClaimFile claims, MountCommandRunner commands, BlockingCalls calls,
    string keeperDirectory)
{
    /// <summary>The exit code of <c>fsck</c> is a set of bits. Those below this one report repairs.</summary>
    private const int FsckErrorsLeft = 4;

    /// <summary>How much of the output of <c>fsck</c> is logged, in characters. It fits into an empty pipe.</summary>
    private const int LoggedOutputLengthMax = 16_000;

    private readonly long _startedAt = run.Time.GetTimestamp();

    /// <summary>The remainder of the start timeout, rounded up so that it reads well in messages.</summary>
    private TimeSpan Remaining => TimeSpan.FromSeconds(
        Math.Max(0, Math.Ceiling((settings.StartTimeout - run.Time.GetElapsedTime(_startedAt)).TotalSeconds * 10) / 10));

    private string[] TypeArguments => settings.EffectiveType is { } type ? ["-t", type] : [];

    /// <summary>Returns whether a device holds the operating system or the keeper. A stop would end all of their processes.</summary>
    public static bool IsSystemDisk(BlockDevice disk, MountTable table, string keeperDirectory) =>
        ((string[])["/", "/usr", "/var", "/etc", keeperDirectory]).Select(table.FindContaining).OfType<MountEntry>().Any(disk.Backs);

    /// <exception cref="ResourceException">The file system cannot be mounted.</exception>
    public async Task MountAsync(MountSource source, CancellationToken cancellationToken)
    {
        var table = MountTable.Read();
        if (source.Disk is not null && IsSystemDisk(source.Disk, table, keeperDirectory))
            throw new ResourceException($"{settings.Device} holds this host's operating system; the cluster cannot manage it");
        if (table.FindAt(settings.At) is { } existing)
        {
            if (!source.Matches(existing))
                throw new ResourceException(
                    $"cannot mount {settings.Device}: {MountCheck.Describe(existing)} is already mounted at {settings.At}; unmount it");
            claims.Save(new MountClaim(source, existing));
            run.Log($"{settings.Device} is already mounted at {settings.At}; the cluster now manages it and will also unmount it");
            return;
        }

        await calls.RunAsync($"the mount point {settings.At}", CreateMountPoint, Remaining, cancellationToken);
        if (source.Disk is { } disk) await MountDiskAsync(source, disk, cancellationToken);
        else await RunMountAsync(source, settings.Device, settings.Options ?? [], cancellationToken);
    }

    private DirectoryInfo CreateMountPoint() => MountPoint.FindError(settings.At, keeperDirectory) is { } error
        ? throw new ResourceException(error)
        : Directory.CreateDirectory(settings.At);

    private async Task MountDiskAsync(MountSource source, BlockDevice disk, CancellationToken cancellationToken)
    {
        // The kernel would mount a mounted device a second time without complaint.
        if (await calls.RunAsync(disk.Path, disk.DescribeUse, Remaining, cancellationToken) is { } use)
            throw new ResourceException($"cannot mount {settings.Device} at {settings.At}: {use}");
        // A scan opens the device exclusively for a moment, which would make fsck or mount fail.
        using var turn = await calls.WaitForTurnAsync(disk.Path, Remaining, cancellationToken);
        if (await NeedsCheckAsync(disk, cancellationToken)) await CheckFileSystemAsync(disk, cancellationToken);
        var options = settings.Options ?? [];
        // The option is not part of the settings, because the type may be unknown until now, and a change of them restarts the mount.
        if (settings.IsReadOnly && !run.IsExclusive())
            options = JournalReplay.Prevent(await FindTypeAsync(disk, cancellationToken), options);
        await RunMountAsync(source, disk.Path, options, cancellationToken);
    }

    /// <summary>By default only ext2, ext3 and ext4 are checked. Other file systems, such as XFS, recover when they are mounted.</summary>
    private async Task<bool> NeedsCheckAsync(BlockDevice disk, CancellationToken cancellationToken)
    {
        if (settings.Fsck != "auto") return settings.Fsck == "always";
        return !settings.IsReadOnly && await FindTypeAsync(disk, cancellationToken) is "ext2" or "ext3" or "ext4";
    }

    private async Task<string> FindTypeAsync(BlockDevice disk, CancellationToken cancellationToken)
    {
        if (settings.Fstype is { } configured) return configured;
        var probe = await commands.RunAsync(
            ["blkid", "--probe", "--output", "value", "--match-tag", "TYPE", disk.Path], Remaining, cancellationToken);
        return probe.IsSuccess ? probe.Output.Trim() : throw new ResourceException($"found no file system on {settings.Device}: {probe}");
    }

    private async Task CheckFileSystemAsync(BlockDevice disk, CancellationToken cancellationToken)
    {
        var result = await commands.RunAsync(["fsck", "-T", .. TypeArguments, "-a", disk.Path], Remaining, cancellationToken);
        WriteToResourceLog(result.Output[^Math.Min(result.Output.Length, LoggedOutputLengthMax)..]);
        if (result.Exit is null) throw new ResourceException($"cannot check {settings.Device}: {result.Summary}; raise start_timeout");
        if (result.Exit?.ExitCode is not < FsckErrorsLeft)
            throw new ResourceException($"the file system on {settings.Device} failed its check; run fsck {disk.Path} by hand. {result}");
        if (!result.IsSuccess) run.Log($"fsck repaired the file system on {settings.Device}; the resource's log has the details");
    }

    private void WriteToResourceLog(string text)
    {
        using var log = run.OpenOutput();
        var pipe = FileCalls.Open(log.Path, FileCalls.WriteOnly | FileCalls.Nonblocking | FileCalls.CloseOnExec, 0);
        if (pipe < 0 || !FileCalls.TryWrite(pipe, Encoding.UTF8.GetBytes(text)))
            run.Log($"cannot log the output of fsck: {Libc.Describe(Libc.Errno)}");
        if (pipe >= 0) _ = Libc.Close(pipe);
    }

    private async Task RunMountAsync(MountSource source, string device, IReadOnlyList<string> all, CancellationToken cancellationToken)
    {
        claims.Save(new MountClaim(source));
        string[] options = all.Count > 0 ? ["-o", string.Join(',', all)] : [];
        var result = await commands.RunAsync(["mount", .. TypeArguments, .. options, device, settings.At], Remaining, cancellationToken);
        var advice = result.Exit is null ? "; raise start_timeout if it needs longer" : "";
        if (!result.IsSuccess) throw new ResourceException($"cannot mount {settings.Device} at {settings.At}: {result}{advice}");
        var mount = MountTable.Read().FindAt(settings.At)
            ?? throw new ResourceException($"mount reported success, but nothing is mounted at {settings.At}");
        claims.Save(new MountClaim(source, mount));
    }
}

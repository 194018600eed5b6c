using System.Globalization;
using System.Net;
using Membership.Keeper.Mounts;
using Membership.Settings.Drbd;

namespace Membership.Keeper.Drbd;

/// <summary>Runs DRBD's programs for one resource.</summary>
internal sealed class DrbdCommands(string resource, MountCommandRunner runner)
{
    private const string ModuleVersionPath = "/sys/module/drbd/version";

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);

    /// <summary>This host's volumes, as of the last reading of the configuration.</summary>
    public IReadOnlyList<DrbdVolume> Volumes { get; private set; } = [];

    /// <summary>Loads the kernel module, which brings no resource up, and checks its version.</summary>
    /// <exception cref="ResourceException">The version is not supported.</exception>
    public async Task RequireSupportedVersionAsync(CancellationToken cancellationToken)
    {
        // If this fails, the start of the resource fails too, with DRBD's own message.
        if (!File.Exists(ModuleVersionPath) && MountCommandRunner.FindProgram("modprobe") is not null)
            _ = await runner.RunAsync(["modprobe", "drbd"], Timeout, cancellationToken);
        if (File.Exists(ModuleVersionPath) && (await File.ReadAllTextAsync(ModuleVersionPath, cancellationToken)).Trim() is var version
            && !version.StartsWith("8.4", StringComparison.Ordinal))
            throw new ResourceException($"the kernel has DRBD {version}, and type drbd supports only DRBD 8.4, which is part of Linux");
    }

    public async Task<DrbdResourceFile> ReadConfigurationAsync(CancellationToken cancellationToken)
    {
        var dump = await runner.RunAsync(["drbdadm", "dump-xml", "all"], Timeout, cancellationToken);
        var file = DrbdResourceFile.Parse(dump.Output, resource)
            ?? throw new ResourceException($"cannot read DRBD's resource {resource}: {dump}");
        Volumes = file.ListVolumes(Dns.GetHostName());
        return file;
    }

    public async Task<DrbdState> ReadStateAsync(CancellationToken cancellationToken)
    {
        var result = await runner.RunAsync(["drbdsetup", "events2", "--now", "--statistics", resource], Timeout, cancellationToken);
        return result.IsSuccess ? DrbdState.Parse(result.Output) : throw new ResourceException($"cannot read DRBD's state: {result}");
    }

    /// <summary>Returns the values that the kernel uses, by option. It has no network options while the resource stands alone.</summary>
    public async Task<ILookup<string, string>> ReadLiveOptionsAsync(CancellationToken cancellationToken)
    {
        var result = await runner.RunAsync(["drbdsetup", "show", resource, "--show-defaults"], Timeout, cancellationToken);
        if (!result.IsSuccess) throw new ResourceException($"cannot read DRBD's live settings: {result}");
        return result.Output.Split('\n').Select(static line => line.Split(';')[0].Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries))
            .Where(static words => words.Length == 2).ToLookup(static words => words[0], static words => words[1]);
    }

    /// <summary>Returns why DRBD ended the last connection, or null if it has logged no objection.</summary>
    public async Task<DrbdRefusal?> FindRefusalAsync(CancellationToken cancellationToken)
    {
        var log = MountCommandRunner.FindProgram("dmesg") is null
            ? null
            : await runner.RunAsync(["dmesg", "--raw"], Timeout, cancellationToken);
        return DrbdRefusal.Find(log?.Output ?? "", resource, Volumes.Select(static volume => volume.Minor));
    }

    /// <summary>Returns a number that differs between devices whose metadata was created separately.</summary>
    public async Task<ulong> ReadIdentityAsync(CancellationToken cancellationToken)
    {
        var identity = 0UL;
        foreach (var volume in Volumes)
        {
            var minor = volume.Minor.ToString(CultureInfo.InvariantCulture);

            // The command only reads. Without --force, it refuses a device that the kernel has attached.
            var result = await runner.RunAsync(
                ["drbdmeta", "--force", minor, "v08", volume.MetadataDevice, volume.MetadataIndex, "read-dev-uuid"], Timeout,
                cancellationToken);
            if (!result.IsSuccess || !ulong.TryParse(result.Output.Trim().Split('\n')[^1], NumberStyles.HexNumber, null, out var uuid))
                throw new ResourceException($"cannot read DRBD's metadata on {volume.MetadataDevice}: {result}");
            identity ^= uuid;
        }

        return Math.Max(identity, 1);
    }

    /// <summary>Runs <c>drbdadm</c>. Returns its error, or null.</summary>
    /// <remarks>The command is not cancelled, because the kernel would complete it at an unknown time.</remarks>
    public async Task<string?> TryAsync(params string[] arguments)
    {
        var result = await runner.RunAsync(["drbdadm", .. arguments, resource], Timeout, CancellationToken.None);
        return result.IsSuccess ? null : $"{string.Join(' ', arguments)} {resource}: {result}";
    }

    /// <exception cref="ResourceException">The command has failed.</exception>
    public async Task RunAsync(params string[] arguments)
    {
        if (await TryAsync(arguments) is { } error) throw new ResourceException(error);
    }
}

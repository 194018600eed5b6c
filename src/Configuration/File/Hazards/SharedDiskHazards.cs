using Membership.Failover;
using Membership.ResourceTypes;
using Membership.Settings;

namespace Membership.Configuration;

/// <summary>Finds the resources that could write to one disk from two nodes. Pure: it follows from their settings alone.</summary>
public static class SharedDiskHazards
{
    /// <summary>The OCF agents and heartbeat scripts that assemble a volume, which only one node may have active.</summary>
    private static readonly string[] VolumePrograms = ["LVM-activate", "ZFS", "Raid1", "mdraid"];

    /// <summary>Those that give a node write access to a disk or run a guest from one, and whose copies may be legitimate.</summary>
    private static readonly string[] DiskPrograms =
    [
        "LVM", "LVM2", "drbd", "drbddisk", "drbdupper", "datadisk", "crypt", "iSCSILogicalUnit", "nvmet-namespace", "ServeRAID", "ICP",
        "LinuxSCSI", "VirtualDomain", "Xen", "vmware",
    ];

    /// <summary>Returns at most one hazard for each resource.</summary>
    /// <param name="resources">The resources, with each copy of a clone.</param>
    /// <param name="nodeCount">The number of nodes in the cluster.</param>
    public static IEnumerable<DataHazard> Find(IEnumerable<ResourceSpec> resources, int nodeCount) => resources
        .Where(static spec => spec is { Exclusive: false } and ({ Replication: null } or { IsPrimaryRole: true }))
        .GroupBy(static spec => spec.ConfiguredName)
        .Where(copies => copies.Sum(spec => spec.Only.Count == 0 ? nodeCount : spec.Only.Count) > 1)
        .Select(static copies => Find(copies.First()))
        .OfType<DataHazard>();

    private static DataHazard? Find(ResourceSpec spec)
    {
        if (spec.FindSettings<MountSettings>() is { Device: not null, Kind: MountKind.BlockDevice } mount)
            return spec.CopyOf is null && (!mount.IsReadOnly || mount.Fsck == "always") ? CreateForWriter(spec, mount.Device) : null;
        if (spec.FindSettings<OcfSettings>() is { Agent: not null } ocf)
            return ocf.FindEquivalentMount() is { } equivalent
                ? FindForAgentMount(spec, equivalent)
                : FindForProgram(spec, ocf.Agent.Split(':')[^1], ocf.Parameters);
        if (spec.FindSettings<ScriptSettings>() is not { Script: not null } script) return null;
        return (Path.GetFileName(script.Script), script.Arguments) switch
        {
            ("Filesystem", [var device, var directory, ..] arguments) => FindForAgentMount(
                spec, new MountSettings(device, directory, arguments.ElementAtOrDefault(2), arguments.ElementAtOrDefault(3)?.Split(','))),
            var (program, _) => FindForProgram(spec, program, null),
        };
    }

    /// <summary>The keeper and the reader make a <c>mount</c> safe by themselves, but pass an agent's parameters on unchanged.</summary>
    private static DataHazard? FindForAgentMount(ResourceSpec spec, MountSettings mount)
    {
        var (name, options) = (spec.ConfiguredName, mount.Options ?? []);
        var isDisk = mount.IsTag || mount.Device is ['-', 'L' or 'U', ..] || mount.Device.StartsWith("/dev/", StringComparison.Ordinal);
        if (!isDisk || mount.Kind == MountKind.Bind) return null;
        if (spec.CopyOf is not null && (mount.IsClusterFileSystem || mount.Fstype is "cvfs" or "gpfs"))
            return options.FirstOrDefault(ClusterMountOptions.BypassesLockManager) is not { } bypass ? null : new DataHazard(
                name, HazardKind.NoLocking, mount.Device,
                $"has the option {Printable.Quote(bypass)}, which bypasses the lock manager and destroys the file system", "Delete it.");
        if (!mount.IsReadOnly) return CreateForWriter(spec, mount.Device);
        var replays = mount.Fstype is null or "" or "auto" || JournalReplay.GetPreventingOption(mount.Fstype) is not null;
        return !replays || JournalReplay.IsPrevented(options) ? null : new DataHazard(
            name, HazardKind.JournalReplay, mount.Device,
            "lets several nodes replay the journal of one disk, which writes to it even if it is mounted read-only",
            "Use type: mount, or add the option norecovery.");
    }

    private static DataHazard? FindForProgram(ResourceSpec spec, string program, IReadOnlyDictionary<string, string>? parameters)
    {
        var isMadeForSharing = parameters?.GetValueOrDefault("activation_mode") == "shared"
            || parameters?.GetValueOrDefault("force_clones") is "true" or "yes" or "on" or "1";
        var isHazard = spec.CopyOf is null
            ? VolumePrograms.Contains(program) || DiskPrograms.Contains(program)
            : VolumePrograms.Contains(program) && !isMadeForSharing;
        return isHazard ? CreateForWriter(spec, program) : null;
    }

    private static DataHazard CreateForWriter(ResourceSpec spec, string subject) => spec.CopyOf is { } clone
        ? new(
            clone, HazardKind.SeveralWriters, subject,
            "has copies that write to one disk from several nodes, which destroys its file system",
            "Delete copies, or use a cluster file system on a shared volume.")
        : new(
            spec.Name, HazardKind.NotExclusive, subject,
            "is not exclusive, so a second node may write to its disk before the first is fenced, which destroys the file system",
            $"Set exclusive: true{(spec.ServesBothPartitions ? ", and delete split" : "")}. "
            + "If each node has a disk of its own, you can instead give each a resource with only: NODE.");
}

using Membership.ResourceTypes;
using Membership.Settings;
using static Membership.Configuration.SharedResourceKeys;
using static Membership.Configuration.ValueShapes;

namespace Membership.Configuration;

/// <summary>The keys of <c>type: mount</c>.</summary>
internal sealed class MountReader() : ResourceReader(Table)
{
    /// <summary>Directories that the host cannot do without. Directories below them may be mount points.</summary>
    private static readonly string[] SystemDirectories =
    [
        "/", "/bin", "/boot", "/etc", "/lib", "/lib64", "/run", "/sbin", "/tmp", "/usr", "/usr/bin", "/usr/lib", "/usr/lib64", "/usr/sbin",
        "/var", "/var/lib", "/var/log", "/var/run",
    ];

    /// <summary>Directories of the kernel and the cluster. No directory below them may be a mount point either.</summary>
    private static readonly string[] SystemTrees =
        ["/dev", "/proc", "/sys", "/etc/membership", "/run/membership", "/run/membership-keeper", "/var/lib/membership"];

    private static readonly KeySection Table = new(NameOf<MountSettings>(),
    [
        new("device", AnyText)
        {
            Meaning = "The path of a block device, `UUID=...`, `LABEL=...`, a share as `host:/export`, or a directory with `options: "
                + "[bind]`.",
            IsRequired = true,
        },
        new("at", AnyText)
        {
            Meaning = "The mount point. It is created if it is missing. Its path must not contain a symbolic link.",
            IsRequired = true,
        },
        new("fstype", AnyText)
        {
            Meaning = "The file system type.",
            DefaultText = "detected; `nfs` for a share",
        },
        new("options", Names)
        {
            Meaning = "A list of options for `mount -o`.",
            MayHoldSecrets = true,
        },
        new("fsck", Choice("auto", "always", "never"))
        {
            Meaning = "When to run `fsck -a` before mounting a block device. `auto` checks ext2, ext3 and ext4 unless the mount has the "
                + "option `ro`. `always` checks any type. `never` checks none.",
            Default = "auto",
        },
        .. SharedKeys.Checks,
    ])
    {
        Summary = "a [file system](mounts.md) on a block device or an NFS share, or a bind mount",
        Example = """{ "device": "/dev/sdb1", "at": "/srv/data" }""",
    };

    public override string ReadSettings(YamlMapBinder map, IReadOnlyList<NodeConfiguration> nodes)
    {
        var options = ReadOptions(map);
        var isBind = options.Any(IsBindOption);
        var (device, at) = (ReadDevice(map, isBind), ReadMountPoint(map));
        var isDisk = device is not null && !isBind && IsPathOrTag(device);
        var fstype = ReadFileSystemType(map, isBind, isDisk);
        var fsck = map.ReadWord("fsck");
        if (isBind && device is not null && at is not null && IsWithin(device, at))
            map.AddError("device", $"is {Printable.Quote(device)}, which the mount at {Printable.Quote(at)} would hide. Choose another.");
        if (fsck == "always" && device is not null && !isDisk)
            map.AddError("fsck", "is always, but only the file system of a block device can be checked. Delete the line.");
        if (isDisk && map.Find("copies") is not null) CheckCopies(map, options, fstype, fsck);
        if (map.Find("copies") is not null && ClusterMountOptions.GetLockingOption(fstype) is { } locking && !options.Contains(locking))
            options.Add(locking);

        var checks = CheckSettingsReader.ReadForService(map);
        return SettingsJson.Write(new MountSettings(
            device ?? "", at ?? "", fstype, options.Count == 0 ? null : options, fsck == "auto" ? null : fsck,
            checks.IntervalMs, checks.TimeoutMs, checks.StartTimeoutMs, checks.Health));
    }

    public override void Complete(ResourceList resources) => MountConflictValidator.Check(resources.Items);

    private static bool IsBindOption(string? option) => option is "bind" or "rbind";

    private static bool IsPathOrTag(string device) => device[0] == '/' || IsTag(device);

    private static string? ReadDevice(YamlMapBinder map, bool isBind)
    {
        var form = isBind ? "the absolute path of a directory" : "the path of a block device, UUID=..., LABEL=... or host:/export";
        var remedy = isBind ? "Example: device: /srv/data/www." : "Example: device: /dev/vg0/data.";
        map.Require("device", remedy);
        if (map.ReadString("device", form, remedy) is not { } text) return null;
        var device = !IsPrintable(text) ? null
            : text is ['/', not '/', ..] or "/" ? NormalizePath(text)
            : isBind ? null
            : IsTag(text) ? RemoveQuotes(text)
            : IsShare(text) ? text
            : null;
        if (device is null) map.AddError("device", $"is {Printable.Quote(text)}, but must be {form}. {remedy}");
        return device;
    }

    private static bool IsTag(string text) =>
        text.StartsWith("UUID=", StringComparison.Ordinal) || text.StartsWith("LABEL=", StringComparison.Ordinal);

    /// <summary>Turns <c>UUID="x"</c>, as blkid prints it, into <c>UUID=x</c>. Returns null if the value is empty or malformed.</summary>
    private static string? RemoveQuotes(string tag)
    {
        var parts = tag.Split('=', 2);
        var value = parts[1] is ['"', .. var inner, '"'] ? inner : parts[1];
        return value is "" or "." or ".." or ['"' or '\'', ..] ? null : $"{parts[0]}={value}";
    }

    private static bool IsShare(string text) =>
        text.IndexOf(":/", StringComparison.Ordinal) is > 0 and var end && text[0] != '-'
        && text[..end].All(static c => char.IsAsciiLetterOrDigit(c) || c is '.' or '-' or '_' or ':' or '[' or ']' or '%' or ',');

    private static string? ReadMountPoint(YamlMapBinder map)
    {
        const string Form = "an absolute path without . or ..";
        const string Remedy = "Use a directory of its own, such as at: /srv/data.";
        map.Require("at", Remedy);
        if (map.ReadString("at", Form, Remedy) is not { } text) return null;
        if (!IsPrintable(text) || NormalizePath(text) is not { } at)
            map.AddError("at", $"is {Printable.Quote(text)}, but must be {Form}. {Remedy}");
        else if (SystemDirectories.Contains(at) || SystemTrees.Any(tree => IsWithin(at, tree)))
            map.AddError(
                "at",
                $"is {Printable.Quote(text)}, which the host or the cluster needs. A mount would hide it, and a stop would kill every "
                + $"process that uses it. {Remedy}");
        else return at;
        return null;
    }

    private static string? ReadFileSystemType(YamlMapBinder map, bool isBind, bool isDisk)
    {
        const string Form = "the name of one file system type";
        const string Remedy = "Use a name such as ext4, xfs or nfs, or delete the line to detect the type.";
        if (map.ReadString("fstype", Form, Remedy) is not { } type || type == "auto" || (isBind && type == "none")) return null;
        if (type.Length == 0 || !char.IsAsciiLetterOrDigit(type[0]) || type == "swap"
            || !type.All(static c => char.IsAsciiLetterOrDigit(c) || c is '.' or '-' or '_'))
            map.AddError("fstype", $"is {Printable.Quote(type)}, but must be {Form}. {Remedy}");
        else if (isBind) map.AddError("fstype", $"is {type}, but a bind mount has the type of its source. Delete the line.");
        else if (type == "none") map.AddError("fstype", "is none, which only a bind mount can have. Add options: [bind].");
        else if (isDisk && type is "nfs" or "nfs4") map.AddError("fstype", $"is {type}, so device must have the form host:/export.");
        return type;
    }

    private static List<string> ReadOptions(YamlMapBinder map)
    {
        const string Remedy = "Example: options: [noatime, nodev].";
        List<string> options = [];
        foreach (var (text, at, path) in map.ReadStringOrStrings("options", "a mount option", Remedy))
        {
            foreach (var option in SplitOptions(text))
            {
                if (option.Length == 0 || !IsPrintable(option) || option.AsSpan().Count('"') % 2 != 0 || option[0] is '-' or ' ')
                    map.Errors.Add(at, path, () => $"is {Printable.Quote(text)}, but must be a mount option. {Remedy}");
                else if (DescribeForbiddenOption(option) is { } reason)
                    map.Errors.Add(at, path, () => $"has the option {Printable.Quote(option)}, {reason}");
                else options.Add(option);
            }
        }

        return options;
    }

    /// <summary>Splits at commas as in fstab: not within quotes, which SELinux contexts need.</summary>
    private static IEnumerable<string> SplitOptions(string text)
    {
        var (start, isQuoted) = (0, false);
        for (var i = 0; i < text.Length; i++)
        {
            isQuoted ^= text[i] == '"';
            if (text[i] != ',' || isQuoted) continue;
            yield return text[start..i];
            start = i + 1;
        }

        yield return text[start..];
    }

    private static string? DescribeForbiddenOption(string option) => option.Split('=')[0] switch
    {
        "remount" or "move" => "which changes an existing mount instead of making one. Delete it.",
        "bg" => "which would go on mounting in the background after the start has failed. Delete it.",
        "loop" or "offset" or "sizelimit" or "X-mount.subdir" =>
            "with which the keeper cannot verify that the device is unused. Name a block device, and mount all of it.",
        _ => null,
    };

    /// <summary>Checks a block device that several nodes have mounted at once.</summary>
    private static void CheckCopies(YamlMapBinder map, List<string> options, string? fstype, string fsck)
    {
        var isReadOnly = options.FindLast(static option => option is "ro" or "rw") == "ro";
        if (!isReadOnly && fstype is not ("gfs2" or "ocfs2"))
            map.AddError(
                "copies",
                "would mount a block device writable on several nodes, which destroys its file system. For a cluster file system, "
                + "set fstype to gfs2 or ocfs2. Otherwise delete copies, add options: [ro], or use an NFS share.");
        else if (fsck == "always")
            map.AddError("fsck", "is always, but fsck would write to the device while other nodes have it mounted. Delete the line.");
        else if (fstype is "gfs2" or "ocfs2") CheckClusterFileSystem(map, options, fstype);
    }

    private static void CheckClusterFileSystem(YamlMapBinder map, List<string> options, string fstype)
    {
        if (map.Find("with_copy") is null)
            map.AddError(
                "copies",
                $"mounts {fstype} on several nodes, which needs the lock manager. Add a resource with the agent membership:dlm, and name "
                + "it, or the shared volume that runs with it, in with_copy.");
        foreach (var option in options.Where(ClusterMountOptions.BypassesLockManager))
            map.AddError(
                "options",
                $"has the option {Printable.Quote(option)}, which bypasses the lock manager and would destroy the file system. Delete it.");
    }

    /// <summary>Removes repeated and trailing slashes. Returns null if the path is relative or contains . or .. as a component.</summary>
    private static string? NormalizePath(string path)
    {
        var parts = path.Split('/', StringSplitOptions.RemoveEmptyEntries);
        return path.StartsWith('/') && !parts.Any(static part => part is "." or "..") ? "/" + string.Join('/', parts) : null;
    }

    private static bool IsWithin(string path, string directory) => $"{path}/".StartsWith($"{directory}/", StringComparison.Ordinal);

    private static bool IsPrintable(string text) => IsValidProcessArgument(text) && !text.Any(char.IsControl);
}

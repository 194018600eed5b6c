using System.Text.RegularExpressions;

namespace Membership.Import;

/// <summary>Translates the parameters of the Filesystem agent, which heartbeat and Pacemaker share, to <c>type: mount</c>.</summary>
internal static partial class ImportedMount
{
    private static readonly string[] NetworkTypes = ["nfs", "nfs4", "cifs", "smb3", "smbfs", "glusterfs", "ceph", "lustre", "tmpfs"];

    /// <summary>Returns whether the file system is on a block device, which two nodes must never mount at once.</summary>
    public static bool IsOnDisk(string device, string fstype, string options) =>
        !NetworkTypes.Contains(fstype) && !IsBind(options) && !SharePattern().IsMatch(device);

    /// <summary>Returns the settings of a mount, or null if only the Filesystem agent can mount it.</summary>
    /// <param name="usedDevices">The block devices of earlier mounts. Only one mount resource may name a device.</param>
    public static List<(string Key, string Value)>? Translate(
        string device, string directory, string fstype, string options, HashSet<string> usedDevices)
    {
        var isBind = IsBind(options);
        if (TagOptionPattern().Match(device) is { Success: true, Groups: var tag })
            device = $"{(tag[1].Value is "-U" or "--uuid" ? "UUID" : "LABEL")}={tag[2].Value}";
        var isPath = PathPattern().IsMatch(device);
        var hasType = !(fstype is "" or "auto" || (isBind && fstype == "none"));
        var isSupported = PathPattern().IsMatch(directory) && !SystemDirectoryPattern().IsMatch(directory)
            && fstype != "gfs" && (options.Length == 0 || options.Split(',').All(OptionPattern().IsMatch))
            && (isBind ? isPath && !hasType && !$"{device}/".StartsWith($"{directory.TrimEnd('/')}/", StringComparison.Ordinal)
                : SharePattern().IsMatch(device) ? !hasType || fstype is "nfs" or "nfs4"
                : (isPath || TagPattern().IsMatch(device))
                    && (!hasType || (DiskTypePattern().IsMatch(fstype) && !NetworkTypes.Contains(fstype))));
        if (!isSupported || (IsOnDisk(device, fstype, options) && !usedDevices.Add(device.TrimEnd('/'))))
            return null;
        List<(string Key, string Value)> settings =
            [("device", ImportedConfiguration.Quote(device)), ("at", ImportedConfiguration.Quote(directory))];
        if (hasType)
            settings.Add(("fstype", ImportedConfiguration.Quote(fstype)));
        if (options.Length > 0)
            settings.Add(("options", ImportedConfiguration.FormatList(options.Split(','))));
        return settings;
    }

    private static bool IsBind(string options) => options.Split(',').Any(static option => option is "bind" or "rbind");

    [GeneratedRegex(@"^(-L|-U|--label|--uuid)[ =]*([A-Za-z0-9][A-Za-z0-9._-]*)\z")]
    private static partial Regex TagOptionPattern();

    [GeneratedRegex(@"^(LABEL|UUID)=[A-Za-z0-9][A-Za-z0-9._-]*\z")]
    private static partial Regex TagPattern();

    [GeneratedRegex(@"^(/(?!\.\.?(/|\z))[^/\p{C}]+)+/?\z")]
    private static partial Regex PathPattern();

    [GeneratedRegex(@"^[A-Za-z0-9\[][A-Za-z0-9._:\[\]-]*:/[^\p{C}]*\z")]
    private static partial Regex SharePattern();

    [GeneratedRegex(@"^(?!(none|swap)\z)[a-z0-9]+\z")]
    private static partial Regex DiskTypePattern();

    // The daemon refuses these mount points, because stopping the mount would end the processes that use them.
    [GeneratedRegex(@"^/((dev|proc|sys|(etc|run|var/lib)/membership(-keeper)?)(/|\z)|(usr/)?(s?bin|lib|lib64)/?\z|(boot|etc|run|tmp|usr|var(/lib|/log|/run)?)/?\z)")]
    private static partial Regex SystemDirectoryPattern();

    // An option that the daemon accepts and that is not a password.
    [GeneratedRegex(@"^(?!(remount|move|bg|loop|offset|sizelimit|X-mount\.subdir|pass|password)(=|\z))[A-Za-z_][A-Za-z0-9._:=/@+-]*\z")]
    private static partial Regex OptionPattern();
}

using System.Globalization;

namespace Membership.Linux;

/// <summary>One line of /proc/PID/mountinfo. See proc(5).</summary>
/// <param name="Id">Unique across mount namespaces while the mount exists.</param>
/// <param name="Root">The directory of the file system that appears at the mount point. It is / except for bind mounts.</param>
/// <param name="Options">The options of the mount, followed by those of its file system.</param>
/// <param name="PeerGroup">The group of mounts that share mount and unmount events with this one, or null if there is none.</param>
/// <param name="IsSlave">Whether the mount receives mount and unmount events from another peer group.</param>
public sealed record MountEntry(
    int Id, int ParentId, DeviceNumber FileSystem, string Root, string MountPoint, string Type, string Source,
    IReadOnlyList<string> Options, int? PeerGroup, bool IsSlave)
{
    private const int FirstOptionalField = 6;
    private const string SharedTag = "shared:";

    public static MountEntry Parse(string line)
    {
        var fields = line.Split(' ');
        var separator = Array.IndexOf(fields, "-", FirstOptionalField);
        var tags = fields[FirstOptionalField..separator];
        var shared = Array.Find(tags, static tag => tag.StartsWith(SharedTag, StringComparison.Ordinal));
        return new MountEntry(
            int.Parse(fields[0], CultureInfo.InvariantCulture), int.Parse(fields[1], CultureInfo.InvariantCulture),
            DeviceNumber.Parse(fields[2]), Unescape(fields[3]), Unescape(fields[4]), fields[separator + 1], Unescape(fields[separator + 2]),
            [.. fields[5].Split(','), .. fields[separator + 3].Split(',')],
            shared is null ? null : int.Parse(shared.AsSpan(SharedTag.Length), CultureInfo.InvariantCulture),
            tags.Any(static tag => tag.StartsWith("master:", StringComparison.Ordinal)));
    }

    /// <summary>Decodes a field in which the kernel wrote each space, tab, line feed and backslash as three octal digits.</summary>
    private static string Unescape(string field)
    {
        var parts = field.Split('\\');
        return parts[0] + string.Concat(parts.Skip(1).Select(static part =>
            part is [>= '0' and <= '3', >= '0' and <= '7', >= '0' and <= '7', ..]
                ? (char)Convert.ToInt32(part[..3], 8) + part[3..]
                : '\\' + part));
    }
}

using Membership.Failover;
using Membership.ResourceTypes;

namespace Membership.Configuration;

/// <summary>Refuses two mount resources with the same block device, which the cluster could mount on two nodes at once.</summary>
internal static class MountConflictValidator
{
    private static readonly string[] GlobalNamePrefixes = ["UUID=", "/dev/disk/by-id/", "/dev/disk/by-uuid/", "/dev/disk/by-partuuid/"];

    public static void Check(IReadOnlyList<(ResourceSpec Spec, YamlMapBinder Map)> resources)
    {
        List<(ResourceSpec Spec, string Device)> seen = [];
        foreach (var (spec, map) in resources)
        {
            if (spec.FindSettings<MountSettings>() is not { Kind: MountKind.BlockDevice, Device: var device }) continue;
            if (seen.Find(other => other.Device == device && (NamesOneDisk(device) || !HaveNoCommonNode(spec, other.Spec))).Spec
                is { } first)
                map.AddError(
                    "device",
                    $"is {Printable.Quote(device)}, which resource {first.Name} mounts too. Mount the device once, and give it further "
                    + "mount points with options: [bind].");
            seen.Add((spec, device));
        }
    }

    /// <summary>Returns true if the name means the same disk on every node.</summary>
    private static bool NamesOneDisk(string device) =>
        Array.Exists(GlobalNamePrefixes, prefix => device.StartsWith(prefix, StringComparison.Ordinal));

    /// <summary>On separate groups of nodes, one path can name different disks.</summary>
    private static bool HaveNoCommonNode(ResourceSpec one, ResourceSpec other) =>
        one.Only.Count > 0 && other.Only.Count > 0 && !one.Only.Intersect(other.Only).Any();
}

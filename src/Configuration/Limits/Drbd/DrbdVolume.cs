namespace Membership.Settings.Drbd;

/// <summary>One volume of a DRBD resource on a host. The minor number and the metadata are the arguments of <c>drbdmeta</c>.</summary>
public sealed record DrbdVolume(int Minor, string Disk, string MetadataDevice, string MetadataIndex)
{
    /// <summary>Returns false only if the kernel knows that neither device needs a flush, as with a battery-backed cache.</summary>
    public bool MayHaveVolatileCache() => !IsWriteThrough(Disk) || !IsWriteThrough(MetadataDevice);

    private static bool IsWriteThrough(string device)
    {
        if (!File.Exists(device)) return false;
        var name = Path.GetFileName(File.ResolveLinkTarget(device, returnFinalTarget: true)?.FullName ?? device);
        if (!Directory.Exists($"/sys/class/block/{name}")) return false;

        // A partition's directory lies in that of its disk, which has the queue.
        var own = Directory.ResolveLinkTarget($"/sys/class/block/{name}", returnFinalTarget: true)?.FullName;
        return Array.Find([$"{own}/queue/write_cache", $"{own}/../queue/write_cache"], File.Exists) is { } mode
            && File.ReadAllText(mode).Trim() == "write through";
    }
}

using Membership.Namespaces;

namespace Membership.Bench.Failover;

/// <summary>A disk with an ext4 file system and one web page. Each machine reaches it through a loop device of its own.</summary>
internal sealed class SharedDisk : IDisposable
{
    public const string DevicePath = "/run/shared-disk", MountPoint = "/run/pages";

    private readonly List<LoopDevice> _devices = [];

    /// <param name="folder">The directory for the image file.</param>
    public SharedDisk(string folder, int machines)
    {
        var image = Path.Combine(folder, "disk.img");
        var content = Directory.CreateDirectory(Path.Combine(folder, "pages")).FullName;
        File.WriteAllText(Path.Combine(content, "index.html"), "ok\n");
        ExternalCommand.Run("mkfs.ext4", "-q", "-d", content, image, "256M");
        for (var i = 0; i < machines; i++) _devices.Add(new LoopDevice(image));
    }

    public static IReadOnlyList<(string File, string Package)> RequiredFiles { get; } =
        [("/sbin/mkfs.ext4", "e2fsprogs"), ("/usr/sbin/xfs_io", "xfsprogs")];

    /// <summary>
    /// Shuts down a machine's file system just before its power loss. The kernel would otherwise unmount it cleanly when the machine's
    /// processes are gone, and the next owner would have no journal to recover.
    /// </summary>
    public static void StopWrites(EmulatedMachine machine)
    {
        var output = machine.RunShellCommand(
            $"date >{MountPoint}/written && sync {MountPoint}/written && xfs_io -xc shutdown {MountPoint} 2>&1 && echo ok");
        if (output != "ok\n") throw new CommandFailedException($"cannot shut down the file system of {machine.Name}: {output}");
    }

    /// <summary>Returns the lines of a boot script that create the machine's device link and mount point.</summary>
    public string GetBootScript(EmulatedMachine machine) =>
        $"ln -s {_devices[machine.HostNumber - 1].Path} {DevicePath}; mkdir {MountPoint}\n";

    public void Dispose()
    {
        foreach (var device in _devices) device.Dispose();
    }
}

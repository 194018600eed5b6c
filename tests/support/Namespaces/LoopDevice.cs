namespace Membership.Namespaces;

/// <summary>A loop device on an image file. Several devices on one image act as the paths of several hosts to a shared disk.</summary>
public sealed class LoopDevice : IDisposable
{
    private bool _isAttached = true;

    public LoopDevice(string image) => Path = ExternalCommand.Run("losetup", "--find", "--show", image).Trim();

    /// <summary>The device node, such as /dev/loop0.</summary>
    public string Path { get; }

    /// <summary>Returns why this host cannot make a file system on a loop device, or null if it can.</summary>
    public static string? DescribeMissing(string type = "ext4") =>
        NamespaceTestRequirements.DescribeMissing("losetup", "unshare", "nsenter", "fsck", $"mkfs.{type}")
        ?? (File.Exists("/dev/loop-control") ? null : "this environment has no loop devices");

    /// <summary>Creates a sparse image file with an empty file system.</summary>
    /// <param name="label">The label of the file system, at most 12 characters.</param>
    public static void CreateImage(string image, string label, string type = "ext4")
    {
        using (var file = File.Create(image)) file.SetLength((type == "ext4" ? 16 : 320) << 20);
        ExternalCommand.Run($"mkfs.{type}", "-q", "-L", label, image);
    }

    /// <summary>Detaches the device. The kernel defers that while the device is in use.</summary>
    public void Dispose()
    {
        if (_isAttached) ExternalCommand.Run("losetup", "--detach", Path);
        _isAttached = false;
    }
}

using Membership.Linux;

namespace Membership.Keeper.Mounts;

/// <summary>The special handling of GFS2 and OCFS2, which several nodes mount under the kernel's lock manager (dlm).</summary>
internal static class ClusterFileSystem
{
    private const string Gfs2Directory = "/sys/fs/gfs2";

    /// <summary>Returns whether access to the mount blocks, for any length of time, while a lost node awaits fencing.</summary>
    public static bool WaitsForFencing(MountEntry mount) => mount.Type is "gfs2" or "ocfs2";

    /// <summary>Returns whether GFS2 has stopped using its device after an error. It then stays mounted.</summary>
    public static bool IsWithdrawn(MountEntry mount) =>
        mount.Type == "gfs2" && Directory.Exists(Gfs2Directory) && Directory.GetDirectories(Gfs2Directory)
            .Any(each => ReadAttribute(each, "id") == mount.FileSystem.ToString() && ReadAttribute(each, "withdraw") == "1");

    private static string? ReadAttribute(string directory, string name)
    {
        try
        {
            return File.ReadAllText(Path.Combine(directory, name)).Trim();
        }
        catch (IOException)
        {
            return null;   // That file system has just been unmounted.
        }
    }
}

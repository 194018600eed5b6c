namespace Membership.Settings;

/// <summary>The mount options of GFS2 and OCFS2.</summary>
public static class ClusterMountOptions
{
    /// <summary>
    /// Returns the mount option with which the kernel refuses a file system that was not made for dlm. Without it, a file system that was
    /// made for a single host would mount on every node, with no locking.
    /// </summary>
    public static string? GetLockingOption(string? type) => type switch
    {
        "gfs2" => "lockproto=lock_dlm",
        "ocfs2" => "cluster_stack=pcmk",
        _ => null,
    };

    /// <summary>Returns whether the option makes a mount work without the kernel's lock manager (dlm).</summary>
    public static bool BypassesLockManager(string option) =>
        option.Split('=', 2) is ["nocluster"] or ["lockproto", not "lock_dlm"] or ["cluster_stack", not "pcmk"];
}

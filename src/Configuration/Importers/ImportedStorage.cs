namespace Membership.Import;

/// <summary>Recognizes the OCF agents and heartbeat scripts whose resources are exclusive, whatever the original cluster did.</summary>
internal static class ImportedStorage
{
    private static readonly string[] Programs =
    [
        "LVM", "LVM2", "LVM-activate", "ZFS", "Raid1", "mdraid", "crypt", "sfex", "sg_persist", "mpathpersist", "iSCSILogicalUnit",
        "nvmet-namespace", "ServeRAID", "ICP", "LinuxSCSI", "VirtualDomain", "Xen", "vmware", "drbddisk", "drbdupper", "datadisk",
    ];

    /// <summary>Returns whether the program gives a node write access to a disk, or runs a guest from one.</summary>
    /// <remarks>For <c>Filesystem</c>, that depends on the device: <see cref="ImportedMount.IsOnDisk"/>.</remarks>
    public static bool IsDiskProgram(string name) => Programs.Contains(name);
}

namespace Membership.Linux;

/// <summary>The persistent systemd drop-ins with which one keeper prevents starts of exclusive units outside the cluster.</summary>
/// <param name="keeperDirectory">The keeper's runtime directory. Each keeper on a host has its own files.</param>
/// <param name="unitDirectory">systemd's directory for the administrator's units.</param>
public sealed class UnitGateFiles(string keeperDirectory, string unitDirectory = "/etc/systemd/system")
{
    public const string DefaultKeeperDirectory = "/run/membership-keeper";

    private const int SuffixLengthMax = 200;

    /// <summary>systemd applies drop-ins in name order, so the prefix makes this one apply late. The package's postrm has it too.</summary>
    public string FileName { get; } = keeperDirectory == DefaultKeeperDirectory
        ? "zz-membership-gate.conf"
        : $"zz-membership-gate{keeperDirectory.Replace('/', '-')[^Math.Min(keeperDirectory.Length, SuffixLengthMax)..]}.conf";

    public string GetPath(string unit) => Path.Join(unitDirectory, $"{unit}.d", FileName);

    /// <summary>Returns the units that have such a drop-in.</summary>
    public IReadOnlyList<string> ListUnits() => Directory.Exists(unitDirectory)
        ?
        [
            .. Directory.EnumerateDirectories(unitDirectory, "*.d", new EnumerationOptions())
                .Select(static folder => Path.GetFileNameWithoutExtension(folder)).Where(unit => File.Exists(GetPath(unit))),
        ]
        : [];

    /// <summary>Takes effect when systemd is reloaded, and survives a power loss.</summary>
    public void Write(string unit, ReadOnlySpan<byte> content)
    {
        AtomicFile.FlushParentDirectory(Directory.CreateDirectory(Path.Join(unitDirectory, $"{unit}.d")).FullName);
        new AtomicFile(GetPath(unit), Durability.PowerLoss).Write(content);
    }

    /// <summary>Takes effect when systemd is reloaded.</summary>
    public void Delete(string unit)
    {
        File.Delete(GetPath(unit));
        var folder = new DirectoryInfo(Path.Join(unitDirectory, $"{unit}.d"));
        if (folder.LinkTarget is null && folder.GetFileSystemInfos().Length == 0) folder.Delete();
    }
}

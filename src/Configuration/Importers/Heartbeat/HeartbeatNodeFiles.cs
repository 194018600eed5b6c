namespace Membership.Import.Heartbeat;

/// <summary>The heartbeat configuration files of one node, usually read from /etc/ha.d.</summary>
/// <param name="Folder">The directory from which the files were read.</param>
/// <param name="Directives">The lines of ha.cf.</param>
/// <param name="Groups">The lines of haresources, or null if the file does not exist.</param>
/// <param name="Keys">The lines of authkeys, or null if the file does not exist.</param>
/// <param name="KeysMode">The file permissions of authkeys.</param>
internal sealed record HeartbeatNodeFiles(
    string Folder,
    IReadOnlyList<HeartbeatLine> Directives,
    IReadOnlyList<HeartbeatLine>? Groups,
    IReadOnlyList<HeartbeatLine>? Keys,
    UnixFileMode KeysMode)
{
    /// <summary>The name of heartbeat's main configuration file, which lists the nodes.</summary>
    public const string MainFile = "ha.cf";

    /// <summary>The name of the file that defines the resource groups and their preferred nodes.</summary>
    public const string ResourcesFile = "haresources";

    /// <summary>The name of the file that contains the authentication keys.</summary>
    public const string KeysFile = "authkeys";

    /// <summary>Returns the path of a file in this node's configuration directory.</summary>
    public string PathOf(string file) => Path.Combine(Folder, file);
}

/// <summary>
/// The heartbeat configuration of one or both nodes of a cluster. If the nodes' files differ, the first node's files take precedence.
/// </summary>
internal sealed record HeartbeatConfiguration(IReadOnlyList<HeartbeatNodeFiles> Hosts) : IImportableConfiguration
{
    public string Name => string.Join(" and ", Hosts.Select(static host => host.Folder));

    public IReadOnlyList<string> HostNames => HeartbeatImport.FindHostNames(Hosts);

    public ImportedConfiguration? Translate(ImportOptions options, List<ImportNote> notes) => HeartbeatImport.Run(Hosts, options, notes);
}

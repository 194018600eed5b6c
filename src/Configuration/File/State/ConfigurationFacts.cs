namespace Membership.Configuration;

/// <summary>Everything that a daemon knows about its configuration. <see cref="ConfigurationResolver"/> draws the conclusions.</summary>
/// <param name="Started">The file with which the daemon has started.</param>
/// <param name="Self">The local node in that file, with the addresses that it has bound.</param>
public sealed record ConfigurationFacts(ClusterConfiguration Started, NodeConfiguration Self)
{
    /// <summary>The file as of its last load without errors.</summary>
    public ClusterConfiguration Loaded { get; private init; } = Started;

    /// <summary>
    /// The source of the credentials for the witness: the latest loaded file that has one. They outlast a file without it, because the
    /// change that removes the witness may need its votes.
    /// </summary>
    public QuorumConfiguration LocalQuorum { get; private init; } = Started.Quorum;

    /// <summary>A file that is about to be loaded, and whose watchdog the keeper must arm before that. Otherwise null.</summary>
    public ClusterConfiguration? KeeperFile { get; init; }

    /// <summary>The settings that the members have committed. Null until the first commit.</summary>
    public AgreedConfiguration? Agreed { get; init; }

    /// <summary>The present content of the disk, or null if it was not inspected. The active configuration never depends on it.</summary>
    public DiskFacts? Disk { get; init; }

    /// <summary>Returns the facts after a valid file was loaded.</summary>
    public ConfigurationFacts WithLoaded(ClusterConfiguration file) =>
        this with { Loaded = file, KeeperFile = null, LocalQuorum = file.Quorum.Witness is null ? LocalQuorum : file.Quorum };
}

/// <summary>The present content of a node's configuration directory and state directory.</summary>
/// <param name="File">The file in the configuration directory, or its errors.</param>
/// <param name="FileDigest">The digest of that file, or null if it cannot be read.</param>
public sealed record DiskFacts(ConfigurationResult File, string? FileDigest, StartFacts Start)
{
    /// <summary>The path of a secret file that was changed after it was installed, or null.</summary>
    public string? EditedSecret { get; init; }
}

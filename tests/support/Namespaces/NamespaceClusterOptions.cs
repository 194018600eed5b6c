using System.Security.Cryptography;

namespace Membership.Namespaces;

/// <summary>The options for building a <see cref="NamespaceCluster"/>.</summary>
public sealed record NamespaceClusterOptions
{
    /// <summary>
    /// The options for a test that waits for no failure detection and no lease. With <c>wan</c>, a stalled host is not a failed node.
    /// </summary>
    public static NamespaceClusterOptions Wan => new() { Timing = "wan" };

    /// <summary>The number of nodes. Each is named <see cref="NodeNamePrefix"/> followed by its id.</summary>
    public int NodeCount { get; init; } = 3;

    /// <summary>The number of network links per node.</summary>
    public int LinkCount { get; init; } = 1;

    /// <summary>The number of extra hosts (namespaces) that are attached to the same bridges but are not cluster nodes.</summary>
    public int ExternalHostCount { get; init; }

    /// <summary>The value of <c>timing</c> in the configuration file.</summary>
    public string Timing { get; init; } = "lan";

    /// <summary>Name of the cluster.</summary>
    public string ClusterName { get; init; } = "e2e";

    /// <summary>The prefix of every node name.</summary>
    public string NodeNamePrefix { get; init; } = "n";

    /// <summary>The cluster key, 32 bytes long.</summary>
    public byte[] ClusterKeyBytes { get; init; } = RandomNumberGenerator.GetBytes(32);

    /// <summary>The value of <c>quorum</c> in the configuration file.</summary>
    public string Quorum { get; init; } = "{ mode: majority }";

    /// <summary>Additional top-level YAML lines for the configuration file.</summary>
    public string ExtraConfiguration { get; init; } = "";

    /// <summary>True if the configuration has resources, in which case each daemon starts a keeper.</summary>
    public bool HasResources => ExtraConfiguration.Contains("resources:", StringComparison.Ordinal);

    /// <summary>If set, each state directory is a tmpfs of this size, for example <c>64k</c>.</summary>
    public string? StateDirectorySize { get; init; }

    /// <summary>The port that all links use.</summary>
    public int Port { get; init; } = 5405;
}

using System.Net;
using Membership.Settings.Agents;

namespace Membership.Import;

/// <summary>A node that the operator has specified.</summary>
/// <param name="Name">The node name.</param>
/// <param name="Links">The IP address and port of each link.</param>
public sealed record ExplicitNode(string Name, IReadOnlyList<string> Links);

/// <summary>The inputs to an import other than the files: command-line options and facts about the local host.</summary>
/// <param name="Cluster">The cluster name, or null to use the name in the files.</param>
/// <param name="Nodes">The nodes given with <c>--nodes</c>, for files that lack node addresses. Empty if the option was not given.</param>
/// <param name="Addresses">All known IP addresses of each host name in the files.</param>
public sealed record ImportOptions(
    string? Cluster, IReadOnlyList<ExplicitNode> Nodes, IReadOnlyDictionary<string, IReadOnlyList<IPAddress>> Addresses)
{
    /// <summary>The directory of the configuration file on an installed node.</summary>
    public const string DefaultSecretDirectory = "/etc/membership";

    /// <summary>The host on which the import runs, which may be one of the cluster nodes.</summary>
    public LocalHostFacts Machine { get; init; } = LocalHostFacts.Unknown;

    /// <summary>Whether addresses and file systems keep their OCF agents, which can adopt them while they are in use.</summary>
    public bool KeepsAgents { get; init; }

    /// <summary>Whether the virtual IPs speak VRRP or CARP, so that the cluster can run beside the routers that it replaces.</summary>
    public bool Coexists { get; init; }

    /// <summary>The id of each node in keepalived's conditional lines. Empty if the ids are the host names.</summary>
    public IReadOnlyList<string> ConfigIds { get; init; } = [];

    /// <summary>The absolute path of the directory for the secret files of resources.</summary>
    public string SecretDirectory { get; init; } = DefaultSecretDirectory;

    /// <summary>The parameter names accepted by each locally installed fence agent, keyed by agent name.</summary>
    internal IReadOnlyDictionary<string, IReadOnlySet<string>>? AgentParameters { get; init; }

    /// <summary>The metadata of the locally installed OCF agents that the files use.</summary>
    internal IReadOnlyDictionary<OcfAgentName, AgentMetadata>? OcfAgents { get; init; }

    /// <summary>Returns a copy with the metadata of the agents that the files use and that are installed on this host.</summary>
    public async Task<ImportOptions> WithInstalledAgentsAsync(IImportableConfiguration source, CancellationToken cancellationToken) =>
        this with
        {
            AgentParameters = await InstalledFenceAgents.QueryParametersAsync(source.Agents, Machine, cancellationToken),
            OcfAgents = await InstalledOcfAgents.QueryAsync(source.OcfAgents, Machine),
        };
}

/// <summary>The parsed configuration of another product, ready to be translated.</summary>
public interface IImportableConfiguration
{
    /// <summary>A display name for the imported files, used in messages that do not refer to a specific file.</summary>
    string Name { get; }

    /// <summary>The host names that must be resolved before translation.</summary>
    IReadOnlyList<string> HostNames { get; }

    /// <summary>The fence agents whose parameters are validated during translation.</summary>
    IEnumerable<string> Agents => [];

    /// <summary>The OCF agents whose parameters are validated during translation.</summary>
    IEnumerable<OcfAgentName> OcfAgents => [];

    /// <summary>
    /// Whether the files specify every node's address on every link. If so, a link that spans two networks already existed and is not an
    /// import error.
    /// </summary>
    bool HasExplicitAddresses => false;

    /// <summary>Whether <see cref="ImportOptions.Coexists"/> applies to the product.</summary>
    bool CanCoexist => false;

    /// <summary>Whether <see cref="ImportOptions.ConfigIds"/> applies to the product.</summary>
    bool UsesConfigIds => false;

    /// <summary>
    /// Translates the configuration deterministically. Returns null only if <paramref name="notes"/> contains at least one error.
    /// </summary>
    ImportedConfiguration? Translate(ImportOptions options, List<ImportNote> notes);
}

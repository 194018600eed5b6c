using System.Net;
using Membership.Cli.Configuration;

namespace Membership.Cli.Import;

/// <summary>What the operator and this machine say beside the files.</summary>
/// <param name="Cluster">Name of the cluster; null: that of the file.</param>
/// <param name="Nodes">The nodes, where the files do not name them with their addresses; else empty.</param>
/// <param name="Addresses">Addresses of the host names in the files, all that were found.</param>
internal sealed record ImportChoices(string? Cluster, IReadOnlyList<NodeEntry> Nodes, IReadOnlyDictionary<string, IReadOnlyList<IPAddress>> Addresses)
{
    /// <summary>The machine on which the import runs; it may be one of the nodes.</summary>
    public ThisMachine Machine { get; init; } = ThisMachine.Unknown;

    /// <summary>The parameters that the fence agents of this machine accept, by agent.</summary>
    public IReadOnlyDictionary<string, IReadOnlySet<string>>? AgentParameters { get; init; }
}

/// <summary>Files of another product, read and waiting for what the operator and this machine add.</summary>
internal interface IForeignConfiguration
{
    /// <summary>The files that were read, for sentences about all of them.</summary>
    string Name { get; }

    /// <summary>Host names whose addresses the translation needs.</summary>
    IReadOnlyList<string> HostNames { get; }

    /// <summary>Fence agents whose parameters the translation checks.</summary>
    IEnumerable<string> Agents => [];

    /// <summary>The files themselves have the address of each node on each link: where those lie in two networks it was so before.</summary>
    bool NamesAddresses => false;

    /// <summary>The configuration, or null with at least one mistake among <paramref name="notes"/>. The same inputs give the same answer.</summary>
    ImportedConfiguration? Translate(ImportChoices choices, List<ImportNote> notes);
}

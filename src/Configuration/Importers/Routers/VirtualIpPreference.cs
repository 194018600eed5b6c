using System.Globalization;
using System.Net;

namespace Membership.Import.Routers;

/// <summary>The preferred nodes of a virtual IP, and its failback policy.</summary>
/// <param name="PreferredNodes">The node names, most preferred first. Empty if the preference is unknown.</param>
/// <param name="Failback">The value of the resource's <c>failback</c> setting.</param>
internal sealed record VirtualIpPreference(IReadOnlyList<string> PreferredNodes, string Failback);

/// <summary>
/// Determines which node each imported file belongs to, and derives each virtual IP's preferred nodes from the priorities in those files.
/// </summary>
internal sealed class VirtualIpPreferenceResolver
{
    private readonly IReadOnlyList<NodeVirtualRouters> _hosts;
    private readonly IReadOnlyList<ImportedNode> _nodes;
    private readonly string?[] _nodeNameByFile;

    /// <param name="hosts">The virtual routers in each node's files.</param>
    /// <param name="nodes">The cluster nodes. There must be at least one.</param>
    /// <param name="localHost">The host on which the import runs.</param>
    public VirtualIpPreferenceResolver(IReadOnlyList<NodeVirtualRouters> hosts, IReadOnlyList<ImportedNode> nodes, LocalHostFacts localHost)
    {
        (_hosts, _nodes, _nodeNameByFile) = (hosts, nodes, new string?[hosts.Count]);
        AssignFilesToNodes(machine =>
            machine.Routers.Select(router => FindNodeByAddress(router.SourceAddress)).FirstOrDefault(static name => name is not null));
        AssignFilesToNodes(machine =>
            machine.Routers.Select(static router => router.PeerAddresses).FirstOrDefault(static peers => peers.Count > 0) is { } peers
                && nodes.Where(node => !peers.Any(peer => node.Name == FindNodeByAddress(peer))).ToList() is [var other]
                ? other.Name
                : null);
        for (var nameIndex = 0; nameIndex < hosts.Max(static machine => machine.CandidateNames.Count); nameIndex++)
            AssignFilesToNodes(machine => machine.CandidateNames.ElementAtOrDefault(nameIndex));
        if (hosts.Count == 1)
            AssignFilesToNodes(_ => localHost.HostName);
        for (var index = 0; index < hosts.Count; index++)   // Assume that the remaining files were given in node order.
            _nodeNameByFile[index] ??= nodes.Select(static node => node.Name).Except(_nodeNameByFile).FirstOrDefault() ?? nodes[^1].Name;
    }

    /// <summary>
    /// Returns the preference for one virtual router. Adds a note to <paramref name="notes"/> if another node's file is needed to determine
    /// it.
    /// </summary>
    public VirtualIpPreference Resolve(VirtualRouter router, List<ImportNote> notes)
    {
        var ranked = ListFiles(router).Select(static each => (each.Node, each.Router))
            .OrderByDescending(static each => each.Router.HealthyPriority)
            .ThenByDescending(static each => each.Router.StartsAsMaster ?? false)
            .ToList();
        if (ranked.Count == 0)   // The address of a balancer that belongs to no router.
            return new VirtualIpPreference([], "never");
        if (ranked is [var (node, only)])
            return ResolveFromSingleFile(node, only, notes);
        // Only a node with a strictly higher priority preempts. Otherwise, prefer the node that starts as master.
        var failsBack = ranked[0].Router.Preempts && ranked[0].Router.HealthyPriority > ranked[1].Router.HealthyPriority;
        var order = failsBack ? ranked : [.. ranked.OrderByDescending(static each => each.Router.StartsAsMaster ?? false)];
        return new VirtualIpPreference([.. order.Select(static each => each.Node)], failsBack ? FormatFailback(ranked[0].Router) : "never");
    }

    /// <summary>Returns the nodes whose files have the router, in the order of the files.</summary>
    public IEnumerable<(string Node, NodeVirtualRouters Host, VirtualRouter Router)> ListFiles(VirtualRouter router) =>
        _hosts.Select((machine, index) => (Host: machine, Router: machine.FindMatchingRouter(router), Owner: _nodeNameByFile[index]!))
            .Where(static each => each.Router is not null)
            .Select(each => (Node: FindNodeByAddress(each.Router!.SourceAddress) ?? each.Owner, each.Host, Router: each.Router!))
            .DistinctBy(static each => each.Node);

    private VirtualIpPreference ResolveFromSingleFile(string node, VirtualRouter router, List<ImportNote> notes)
    {
        var preference = new VirtualIpPreference(router.StartsAsMaster is true ? [node] : [], FormatFailback(router));
        if (router.PriorityText is { } rank)
            notes.Add(ImportNote.At(router.Origin, ImportNoteSeverity.Decision, router.StartsAsMaster is true
                ? $"{router.Name} ({rank}): {node} is preferred, because its file makes it start as master. "
                  + $"The higher priority normally wins, so specify the other node's file too to have the priorities compared"
                : $"{router.Name} ({rank}): no node is preferred, because the other node's priority is unknown. "
                  + $"Specify the other node's file too, or add prefer: [{ImportedConfiguration.Quote(node)}], failback: "
                  + $"{preference.Failback} if {node} has the higher priority"));
        return preference;
    }

    /// <summary>During its startup delay, a node does not preempt either.</summary>
    private string FormatFailback(VirtualRouter router) =>
        !router.Preempts ? "never"
        : (int)(router.PreemptDelay + _hosts.Max(static host => host.StartupDelay)).TotalSeconds is > 0 and var seconds
            ? string.Create(CultureInfo.InvariantCulture, $"after {seconds}s")
        : "always";

    private string? FindNodeByAddress(IPAddress? address) =>
        address is null ? null : _nodes.FirstOrDefault(node => node.Links.Any(link => link.Address.Equals(address)))?.Name;

    // Assigns each unassigned file to the node that the function names, unless that node already has a file.
    private void AssignFilesToNodes(Func<NodeVirtualRouters, string?> nameOf)
    {
        for (var index = 0; index < _nodeNameByFile.Length; index++)
            if (_nodeNameByFile[index] is null && nameOf(_hosts[index]) is { } name && _nodes.Any(node => node.Name == name)
                && !_nodeNameByFile.Contains(name))
                _nodeNameByFile[index] = name;
    }
}

using System.Globalization;
using System.Net;

namespace Membership.Cli.Import.Routers;

/// <summary>The preferred nodes of a virtual IP, and its failback policy.</summary>
/// <param name="Order">The node names, most preferred first. Empty if the preference is unknown.</param>
/// <param name="Failback">The value of the resource's <c>failback</c> setting.</param>
internal sealed record RouterPreference(IReadOnlyList<string> Order, string Failback);

/// <summary>Determines which node each imported file belongs to, and derives each virtual IP's preferred nodes from the priorities in those files.</summary>
internal sealed class RouterPreferences
{
    private readonly IReadOnlyList<RouterMachine> _machines;
    private readonly IReadOnlyList<ImportedNode> _nodes;
    private readonly string?[] _owners;

    /// <param name="machines">The virtual routers in each node's files.</param>
    /// <param name="nodes">The cluster nodes. There must be at least one.</param>
    /// <param name="here">The host on which the import runs.</param>
    public RouterPreferences(IReadOnlyList<RouterMachine> machines, IReadOnlyList<ImportedNode> nodes, ThisMachine here)
    {
        (_machines, _nodes, _owners) = (machines, nodes, new string?[machines.Count]);
        Claim(machine => machine.Routers.Select(router => NodeAt(router.Source)).FirstOrDefault(static name => name is not null));
        Claim(machine => machine.Routers.Select(static router => router.Peers).FirstOrDefault(static peers => peers.Count > 0) is { } peers && nodes.Where(node => !peers.Any(peer => node.Name == NodeAt(peer))).ToList() is [var other] ? other.Name : null);
        for (var surest = 0; surest < machines.Max(static machine => machine.Names.Count); surest++)
            Claim(machine => machine.Names.ElementAtOrDefault(surest));
        if (machines.Count == 1)
            Claim(_ => here.HostName);
        for (var index = 0; index < machines.Count; index++)   // Assume that the remaining files were given in node order.
            _owners[index] ??= nodes.Select(static node => node.Name).Except(_owners).FirstOrDefault() ?? nodes[^1].Name;
    }

    /// <summary>Returns the preference for one virtual router. Adds a note to <paramref name="notes"/> if another node's file is needed to determine it.</summary>
    public RouterPreference Of(VirtualRouter router, List<ImportNote> notes)
    {
        var ranked = _machines.Select((machine, index) => (Router: machine.Same(router), Owner: _owners[index]!)).Where(static each => each.Router is not null)
            .Select(each => (Node: NodeAt(each.Router!.Source) ?? each.Owner, Router: each.Router!)).DistinctBy(static each => each.Node)
            .OrderByDescending(static each => each.Router.Rank ?? 0).ThenByDescending(static each => each.Router.IsFirst ?? false).ToList();
        if (ranked is [var (node, only)])
            return OfOne(node, only, notes);
        // Only a node with a strictly higher priority preempts. Otherwise, prefer the node that starts as master.
        var returns = ranked[0].Router.Preempts && ranked[0].Router.Rank > ranked[1].Router.Rank;
        var order = returns ? ranked : [.. ranked.OrderByDescending(static each => each.Router.IsFirst ?? false)];
        return new RouterPreference([.. order.Select(static each => each.Node)], returns ? Failback(ranked[0].Router) : "never");
    }

    private static RouterPreference OfOne(string node, VirtualRouter router, List<ImportNote> notes)
    {
        var preference = new RouterPreference(router.IsFirst is true ? [node] : [], Failback(router));
        if (router.RankText is { } rank && router.Follows is null)
            notes.Add(ImportNote.At(router.Origin, NoteKind.Decision, router.IsFirst is true
                ? $"{router.Name} ({rank}): {node} is preferred, because its file makes it start as master. The higher priority normally wins, so specify the other node's file too to have the priorities compared"
                : $"{router.Name} ({rank}): no node is preferred, because the other node's priority is unknown. Specify the other node's file too, or add prefer: [{ImportedConfiguration.Quote(node)}], failback: {preference.Failback} if {node} has the higher priority"));
        return preference;
    }

    private static string Failback(VirtualRouter router) =>
        !router.Preempts ? "never" : router.PreemptDelay >= TimeSpan.FromSeconds(1) ? string.Create(CultureInfo.InvariantCulture, $"after {(int)router.PreemptDelay.TotalSeconds}s") : "always";

    private string? NodeAt(IPAddress? address) => address is null ? null : _nodes.FirstOrDefault(node => node.Links.Any(link => link.Address.Equals(address)))?.Name;

    // Assigns each unassigned file to the node that the function names, unless that node already has a file.
    private void Claim(Func<RouterMachine, string?> nameOf)
    {
        for (var index = 0; index < _owners.Length; index++)
            if (_owners[index] is null && nameOf(_machines[index]) is { } name && _nodes.Any(node => node.Name == name) && !_owners.Contains(name))
                _owners[index] = name;
    }
}

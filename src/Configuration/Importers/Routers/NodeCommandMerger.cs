namespace Membership.Import.Routers;

/// <summary>Merges the probes and hooks of the nodes' files. What only some files have runs only on their nodes.</summary>
/// <remarks>A node without a file of its own, or whose file lacks the router, gets the commands of the first file.</remarks>
internal sealed class NodeCommandMerger(
    NodeVirtualRouters firstHost, VirtualIpPreferenceResolver files, IReadOnlyList<ImportedNode> nodes, List<ImportNote> notes)
{
    /// <summary>Returns the probes of a whole group, because each file may have another member as its first.</summary>
    public List<ImportedProbe> MergeProbes(IReadOnlyList<VirtualRouter> group) =>
    [
        .. Merge(
                group.SelectMany(ListDefinitions).SelectMany(static each => ListGroupProbes(each.Host, each.Router)
                    .DistinctBy(static probe => (probe.Text, probe.Account, probe.Weight == 0)).Select(probe => (each.Node, probe))),
                static probe => $"{probe.Weight} {probe.Schedule} {probe.Account} {ImportedConfiguration.FormatList(probe.Command)}")
            .Select(each => each.Item with { RunOn = Restrict(each.Nodes, each.Item.Origin) }),
    ];

    public List<VirtualIpHook> MergeHooks(VirtualRouter router)
    {
        var definitions = ListDefinitions(router).ToList();
        if (definitions.TrueForAll(each => each.Router.Hooks.Select(Identify).SequenceEqual(router.Hooks.Select(Identify))))
            return [.. router.Hooks];
        return
        [
            .. Merge(definitions.SelectMany(static each => each.Router.Hooks.Select(hook => (each.Node, hook))), Identify)
                .Select(each => each.Item with { RunOn = Restrict(each.Nodes, each.Item.Origin) })
                .OrderBy(static hook => hook.IsGeneric),   // keepalived's order
        ];

        static string Identify(VirtualIpHook hook) => hook.Identity;
    }

    private static IReadOnlyList<ImportedProbe> ListGroupProbes(NodeVirtualRouters host, VirtualRouter router) =>
        (host.Routers.TakeWhile(each => !ReferenceEquals(each, router)).LastOrDefault(each => each.Name == router.ColocatedWith) ?? router)
        .Probes;

    private static IEnumerable<(T Item, HashSet<string> Nodes)> Merge<T>(
        IEnumerable<(string Node, T Item)> all, Func<T, string> identify) =>
        all.GroupBy(each => identify(each.Item))
            .Select(static same => (same.First().Item, same.Select(static each => each.Node).ToHashSet()));

    private IEnumerable<(string Node, NodeVirtualRouters Host, VirtualRouter Router)> ListDefinitions(VirtualRouter router) =>
        files.ListFiles(router).Select(each => ReferenceEquals(each.Host, firstHost) ? each with { Router = router } : each)
            .UnionBy(nodes.Select(node => (Node: node.Name, Host: firstHost, Router: router)), static each => each.Node);

    private List<string>? Restrict(HashSet<string> having, ImportSourceLine origin)
    {
        if (having.Count == nodes.Count) return null;
        List<string> names = [.. nodes.Select(static node => node.Name).Where(having.Contains)];
        notes.Add(ImportNote.At(
            origin, ImportNoteSeverity.Difference,
            $"{origin.Text}: the nodes' files differ here, so this runs only on {string.Join(" and ", names)} (run_on); "
            + "a node that you add later needs its own"));
        return names;
    }
}

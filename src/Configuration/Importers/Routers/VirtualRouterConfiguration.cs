using System.Globalization;
using System.Net;
using Membership.Import.Balancers;
using Membership.Settings;

namespace Membership.Import.Routers;

/// <summary>
/// Translates VRRP (keepalived) and CARP (ucarp) virtual routers to a Membership configuration. Those protocols identify peers only by
/// number and address, so the operator must name the nodes with <c>--nodes</c>.
/// </summary>
/// <param name="Name">A display name for the imported files.</param>
/// <param name="NewKeyReason">A clause that explains why the old password is not reused.</param>
/// <param name="Hosts">The virtual routers in each node's files. Apart from commands, the first node's take precedence.</param>
internal sealed record VirtualRouterConfiguration(string Name, string NewKeyReason, IReadOnlyList<NodeVirtualRouters> Hosts)
{
    /// <summary>The reason for a new key after keepalived and ucarp.</summary>
    public const string WeakPasswordReason = "VRRP and CARP passwords can be read or guessed by anyone on the network";

    private const long StartWaitMaxMs = 3_600_000;

    private static readonly string[] TwoNodeRemarks =
    [
        "Two nodes alone cannot distinguish a node failure from a network partition. split: serve-both keeps the VRRP and CARP behavior: "
        + "during a partition BOTH nodes",
        "hold the virtual IPs (split brain), and afterwards only the first node in prefer keeps them. "
        + "A witness on a third host prevents this: docs/recipes/two-node.md.",
    ];

    /// <summary>Translates the routers and services. Returns null only if <paramref name="notes"/> contains an error.</summary>
    public ImportedConfiguration? Translate(ImportOptions options, List<ImportNote> notes)
    {
        var balancers = new BalancerTranslator(options, notes).Translate(Hosts[0].Services);
        var routers = AddServiceAddresses(balancers, notes);
        RemoveDuplicateNotes(notes);
        if (routers.Count > 0 && options.Nodes.Count == 0)
            ReportError(
                notes, routers[0].Origin,
                $"the imported files do not name the nodes; specify them with --nodes {SuggestNodesOption(options.Machine)}");
        if (routers.Count == 0 && !notes.Exists(static note => note.IsError))
            ReportError(notes, new ImportSourceLine(Hosts[0].File, 0, ""), $"nothing to import, because {ExplainEmptyResult(notes)}");
        if (Math.Max(Hosts[0].Services.Count, balancers.Count) + routers.Sum(static router => router.ResourceCount)
            > ConfigurationLimits.ResourcesMax)
            ReportError(
                notes, new ImportSourceLine(Hosts[0].File, 0, ""),
                $"there are more than {ConfigurationLimits.ResourcesMax} virtual IPs, routes, services and hooks");
        if (notes.Exists(static note => note.IsError))
            return null;

        var nodes = options.Nodes
            .Select(static (node, index) => new ImportedNode(index + 1, node.Name, [.. node.Links.Select(IPEndPoint.Parse)], 1))
            .ToList();
        var isTwoNode = nodes.Count == 2;
        var timing = RouterTiming.Derive(routers.Select(ListDefinitions));

        // With more nodes, one that cannot reach the others yet has no quorum anyway.
        var startWaitMs =
            Math.Min(timing.StartWaitMs + (long)Hosts.Max(static host => host.StartupDelay).TotalMilliseconds, StartWaitMaxMs);
        var builder = new RouterResourceBuilder(isTwoNode);
        var preferences = new VirtualIpPreferenceResolver(Hosts, nodes, options.Machine);
        var merger = new NodeCommandMerger(Hosts[0], preferences, nodes, notes);
        foreach (var group in SplitIntoGroups(routers))
        {
            List<VirtualRouter> reconciled = [.. group.Select(router => Reconcile(router, merger, notes))];
            reconciled[0] = reconciled[0] with
            {
                Probes = TrackWeightEvaluator.SelectProbes(ListDefinitions(group[0]), merger.MergeProbes(group), nodes.Count, notes),
            };
            var preference = preferences.Resolve(group[0], notes);
            builder.AddGroup(InterfaceTracking.AddCarrierProbes(reconciled, preference.Failback == "always", notes), preference);
        }

        notes.AddRange(InterfaceTracking.DescribeUnwatched(routers, nodes));
        balancers.ForEach(builder.AddBalancer);
        RemoveDuplicateNotes(notes);
        ReportAddressConflicts(routers, nodes, notes);
        ReportRouterConflicts(routers, notes);
        ReportLoopbackAddresses(routers, options.Machine, notes);
        notes.AddRange(Hosts.Skip(1).SelectMany(host => FileDifferences.Describe(Hosts[0], host)).Distinct());
        notes.Add(ImportNote.At(
            routers[0].Origin, ImportNoteSeverity.Decision,
            $"the nodes now communicate over UDP and TCP port {nodes[0].Links[0].Port}; "
            + $"open this port if your firewall allows only VRRP or CARP"));
        if (isTwoNode)
            notes.Add(CreateInformationNote(
                routers[0].Origin,
                "during a network partition both nodes hold the virtual IPs (split brain), as before (split: serve-both); "
                + "a witness prevents this: docs/recipes/two-node.md"));
        else if (nodes.Count > 2)
            notes.Add(ImportNote.At(
                routers[0].Origin, ImportNoteSeverity.Decision,
                $"the virtual IPs now need a majority, {(nodes.Count / 2) + 1} of the {nodes.Count} nodes, which prevents split brain; "
                + "before, one surviving node was enough. To serve with fewer, see docs/guide/quorum.md"));
        if (Hosts[0].Routers.Count > 0) notes.Add(CreateInformationNote(routers[0].Origin, timing.Describe(options.Coexists)));
        return notes.Exists(static note => note.IsError) ? null : new ImportedConfiguration
        {
            ClusterName = options.Cluster ?? "cluster",
            SourceDescription = Name,
            NewKeyReason = NewKeyReason,
            TokenTimeoutMs = timing.TokenMs,
            QuorumSettings = isTwoNode
                ?
                [
                    ("mode", "two-node"), ("wait_for_all", "false"),
                    ("start_wait", string.Create(CultureInfo.InvariantCulture, $"{startWaitMs}ms")),
                ]
                : [("mode", "majority")],
            Nodes = nodes,
            Resources = builder.Resources,
            ResourceComments = isTwoNode ? TwoNodeRemarks : [],
        };
    }

    private string ExplainEmptyResult(List<ImportNote> notes) =>
        Hosts[0].Services.Count > 0 && notes.Find(static note => note.Omitted is not null)?.Omitted is { } omitted
            ? $"every virtual service is left out, the first because {omitted.Reason}"
            : Hosts[0].WhyNoRouters
              ?? "no virtual IP was found (virtual_ipaddress in a vrrp_instance, or --addr for ucarp). "
              + "If a script starts ucarp, pass the command line shown by ps -C ucarp -o args= after mbr config import --";

    /// <summary>Names can repeat, so a router belongs to the latest earlier one of the name that it refers to.</summary>
    private static List<List<VirtualRouter>> SplitIntoGroups(List<VirtualRouter> routers)
    {
        List<List<VirtualRouter>> groups = [];
        Dictionary<string, List<VirtualRouter>> groupByName = new(StringComparer.Ordinal);
        foreach (var router in routers)
        {
            if (router.ColocatedWith is null) groups.Add([]);
            (groupByName[router.Name] = router.ColocatedWith is { } first ? groupByName[first] : groups[^1]).Add(router);
        }

        return groups;
    }

    /// <summary>Returns the router in each node's file, beginning with the given one.</summary>
    private List<VirtualRouter> ListDefinitions(VirtualRouter router) =>
        [router, .. Hosts.Skip(1).Select(host => host.FindMatchingRouter(router)).OfType<VirtualRouter>()];

    /// <summary>Completes a router with what follows from the files of all nodes.</summary>
    private VirtualRouter Reconcile(VirtualRouter router, NodeCommandMerger merger, List<ImportNote> notes)
    {
        var hooks = merger.MergeHooks(router);
        if (router.Advertisement is not null || router.Addresses.Count == 0)
            notes.AddRange(
                from hook in hooks
                where hook is { IsRule: false, Stopped: not null }
                select ImportNote.At(
                    hook.Origin, ImportNoteSeverity.Difference,
                    $"{hook.Origin.Text}: on a release, the scripts start in reverse order, and before the addresses are removed"));
        return router with
        {
            Addresses = [.. router.Addresses.Select(address => ReconcileInterface(address, router, notes))],
            Hooks = hooks,
            Election = router.Advertisement?.Outrank(ListDefinitions(router), notes) ?? [],
        };
    }

    /// <summary>
    /// Returns the routers, and one more for each balanced address that none of them has. Those join the first group, because one director
    /// served all of them.
    /// </summary>
    private List<VirtualRouter> AddServiceAddresses(List<ImportedBalancer> balancers, List<ImportNote> notes)
    {
        var routers = Hosts[0].Routers.ToList();
        var known = routers.SelectMany(static router => router.Addresses).Select(static address => address.WithoutPrefixLength).ToHashSet();
        foreach (var (origin, address) in balancers.Select(static balancer => (balancer.Origin, balancer.Address.ToString())))
        {
            if (!known.Add(address)) continue;
            notes.Add(ImportNote.At(
                origin, ImportNoteSeverity.Decision,
                $"{address}: now a virtual IP of the cluster, because a balancer needs one; "
                + $"remove it from whatever has configured it so far"));
            routers.Add(new VirtualRouter(address, address, origin)
            {
                Addresses = [new ImportedVirtualIp(address, null, origin)],
                ColocatedWith = routers.FirstOrDefault()?.Name,
            });
        }
        return routers;
    }

    /// <summary>Suggests a value for <c>--nodes</c>, with known names and addresses filled in and placeholders for the rest.</summary>
    private string SuggestNodesOption(LocalHostFacts machine)
    {
        var routers = Hosts.SelectMany(static each => each.Routers).ToList();
        var addresses = routers.SelectMany(static router => router.PeerAddresses.Prepend(router.SourceAddress!))
            .Where(static address => address is not null)
            .Distinct()
            .ToList();
        while (addresses.Count < 2) addresses.Add(null!);
        return string.Join(
            ',',
            addresses.Select((address, index) =>
                $"{(address is not null && machine.Addresses.Any(own => own.Address.Equals(address)) ? machine.HostName : $"NAME{index + 1}")}={address?.ToString() ?? "ADDRESS"}"));
    }

    /// <summary>
    /// Clears a virtual IP's interface if the nodes' files disagree on it. The configuration has one interface name for all nodes; without
    /// it, each node uses the interface whose network contains the address.
    /// </summary>
    private ImportedVirtualIp ReconcileInterface(ImportedVirtualIp address, VirtualRouter router, List<ImportNote> notes)
    {
        var interfaceNames = Hosts
            .Select(machine =>
                machine.FindMatchingRouter(router)?.Addresses.FirstOrDefault(
                    each => each.WithoutPrefixLength == address.WithoutPrefixLength)?.Interface)
            .OfType<string>()
            .Distinct()
            .ToList();
        if (interfaceNames.Count < 2)
            return address;
        if (address.IsLinkLocal)
        {
            notes.Add(ImportNote.At(
                address.Origin, ImportNoteSeverity.Decision,
                $"{address.WithoutPrefixLength}: a link-local address needs an interface named {address.Interface} on all nodes"));
            return address;
        }
        notes.Add(ImportNote.At(
            address.Origin, ImportNoteSeverity.Difference,
            $"{address.WithoutPrefixLength}: the nodes use different interfaces ({string.Join(" and ", interfaceNames)}); "
            + $"each node will use the interface whose network contains the address"));
        var prefix = $"{address.Interface}:";
        return address with
        {
            Interface = null,
            Label = address.Label?.StartsWith(prefix, StringComparison.Ordinal) == true ? address.Label[prefix.Length..] : address.Label,
        };
    }

    private static void ReportAddressConflicts(List<VirtualRouter> routers, List<ImportedNode> nodes, List<ImportNote> notes)
    {
        var seen = new Dictionary<string, ImportSourceLine>();
        foreach (var address in routers.SelectMany(static router => router.Addresses))
        {
            if (nodes.Find(node => node.Links.Any(link => link.Address.ToString() == address.WithoutPrefixLength)) is { } owner)
                ReportError(
                    notes, address.Origin,
                    $"{address.WithoutPrefixLength} is the address of {owner.Name} itself; a virtual IP must not belong to any node");
            else if (!seen.TryAdd(address.Identity, address.Origin))
                ReportError(
                    notes, address.Origin,
                    $"{address.WithoutPrefixLength} is already used in line {seen[address.Identity].Number}; "
                    + $"delete one of them");
        }
    }

    // A director that is also a real server has the address there.
    private static void ReportLoopbackAddresses(List<VirtualRouter> routers, LocalHostFacts machine, List<ImportNote> notes) =>
        notes.AddRange(
            from address in routers.SelectMany(static router => router.Addresses)
            where machine.LoopbackAddresses.Any(own => own.ToString() == address.WithoutPrefixLength)
            select ImportNote.At(
                address.Origin, ImportNoteSeverity.Decision,
                $"{address.WithoutPrefixLength}: this host has the address on lo, which keeps it from starting; remove it there on every "
                + "node when you switch over. A node can be a real server without it: "
                + "docs/recipes/load-balancing.md#servers-on-the-nodes"));

    private static void ReportRouterConflicts(List<VirtualRouter> routers, List<ImportNote> notes)
    {
        static bool Conflict(VirtualRouter one, VirtualRouter other) =>
            one.Addresses.Any(address =>
                address.Mac is not null && other.Addresses.Any(each => (each.Mac, each.Interface) == (address.Mac, address.Interface)))
            || (one is { Advertisement: not null, Addresses: [var first, ..] }
                && other is { Advertisement: not null, Addresses: [var second, ..] }
                && (one.WireId, first.IsIpv6) == (other.WireId, second.IsIpv6)
                && (first.Interface is null || second.Interface is null || first.Interface == second.Interface));
        foreach (var (index, router) in routers.Index())
            if (routers.Take(index).FirstOrDefault(other => Conflict(router, other)) is { } rival)
                ReportError(notes, router.Origin, $"{router.Name}: {rival.Name} has the same router id or MAC on this network; change one");
    }

    // Removes notes that repeat a note from another file, because the nodes' files have most lines in common.
    private void RemoveDuplicateNotes(List<ImportNote> notes)
    {
        var seen = new HashSet<ImportNote>();
        notes.RemoveAll(note => !seen.Add(note));
        if (Hosts.Count == 1) return;
        var fileByText = new Dictionary<string, string>(StringComparer.Ordinal);
        notes.RemoveAll(note => !note.IsError && !fileByText.TryAdd(note.Text, note.File) && fileByText[note.Text] != note.File);
    }

    private static ImportNote CreateInformationNote(ImportSourceLine at, string text) =>
        ImportNote.At(at, ImportNoteSeverity.Information, text);

    private static void ReportError(List<ImportNote> notes, ImportSourceLine at, string text) =>
        notes.Add(ImportNote.At(at, ImportNoteSeverity.Mistake, text));
}

using System.Globalization;
using System.Net;
using Membership.Settings;

namespace Membership.Cli.Import.Routers;

/// <summary>
/// Translates VRRP (keepalived) and CARP (ucarp) virtual routers to a Membership configuration. Those protocols identify peers only by
/// number and address, so the operator must name the nodes with <c>--nodes</c>.
/// </summary>
/// <param name="Name">A display name for the imported files.</param>
/// <param name="NewKeyReason">A clause that explains why the old password is not reused.</param>
/// <param name="Hosts">The virtual routers in each node's files. If the files differ, the first node's take precedence.</param>
internal sealed record VirtualRouterConfiguration(string Name, string NewKeyReason, IReadOnlyList<NodeVirtualRouters> Hosts)
    : IImportableConfiguration
{
    private static readonly string[] TwoNodeRemarks =
    [
        "Two nodes alone cannot distinguish a node failure from a network partition. split: serve-both keeps the VRRP and CARP behavior: "
        + "during a partition BOTH nodes",
        "hold the virtual IPs (split brain), and afterwards only the first node in prefer keeps them. "
        + "A witness on a third host prevents this: docs/operating/two-node.md.",
    ];

    public IReadOnlyList<string> HostNames => [];

    public ImportedConfiguration? Translate(ImportOptions options, List<ImportNote> notes)
    {
        var routers = Hosts[0].Routers;
        if (routers.Count > 0 && options.Nodes.Count == 0)
            ReportError(
                notes, routers[0].Origin,
                $"the imported files do not name the nodes; specify them with --nodes {SuggestNodesOption(options.Machine)}");
        if (routers.Count == 0 && !notes.Exists(static note => note.IsError))
            ReportError(
                notes, new ImportSourceLine(Hosts[0].File, 0, ""),
                "nothing to import, because no virtual IP was found (virtual_ipaddress in a vrrp_instance, or --addr for ucarp). "
                + "If a script starts ucarp, pass the command line shown by ps -C ucarp -o args= after mbr config import --");
        if (routers.Sum(static router => router.Addresses.Count + router.Hooks.Count) > ConfigurationLimits.ResourcesMax)
            ReportError(notes, routers[^1].Origin, $"there are more than {ConfigurationLimits.ResourcesMax} virtual IPs and hooks");
        if (notes.Exists(static note => note.IsError))
            return null;

        var nodes = options.Nodes
            .Select(static (node, index) => new ImportedNode(index + 1, node.Name, [.. node.Links.Select(IPEndPoint.Parse)], 1))
            .ToList();
        var isTwoNode = nodes.Count == 2;
        var failoverTimeout = routers.Min(static router => router.FailoverTimeout);
        var token = Math.Clamp(
            (long)failoverTimeout.TotalMilliseconds, ConfigurationLimits.TokenTimeoutMinMs, ConfigurationLimits.TokenTimeoutMaxMs);
        var resources = new List<ImportedResource>();
        var lastResourceByRouter = new Dictionary<string, string>(StringComparer.Ordinal);
        var preferences = new VirtualIpPreferenceResolver(Hosts, nodes, options.Machine);
        foreach (var router in routers)
            lastResourceByRouter[router.Name] = AddResources(
                router with { Addresses = [.. router.Addresses.Select(address => ReconcileInterface(address, router, notes))] },
                router.ColocatedWith is { } other ? lastResourceByRouter[other] : null, preferences.Resolve(router, notes), isTwoNode,
                resources);
        RemoveDuplicateNotes(notes);
        ReportAddressConflicts(routers, nodes, notes);
        ReportHostDifferences(notes);
        notes.Add(ImportNote.At(
            routers[0].Origin, ImportNoteSeverity.Decision,
            $"the nodes now communicate over UDP and TCP port {nodes[0].Links[0].Port}; "
            + $"open this port if your firewall allows only VRRP or CARP"));
        if (isTwoNode)
            notes.Add(CreateInformationNote(
                routers[0].Origin,
                "during a network partition both nodes hold the virtual IPs (split brain), as before (split: serve-both); "
                + "a witness prevents this: docs/operating/two-node.md"));
        notes.Add(CreateInformationNote(
            routers[0].Origin,
            string.Create(
                CultureInfo.InvariantCulture,
                $"failover starts {failoverTimeout.TotalSeconds:0.##} s after a node fails, as before; with timing: "
                + $"lan it would start after 1.1 s, with fast after 0.3 s")));
        return notes.Exists(static note => note.IsError) ? null : new ImportedConfiguration
        {
            ClusterName = options.Cluster ?? "cluster",
            SourceDescription = Name,
            NewKeyReason = NewKeyReason,
            TokenTimeoutMs = token,
            QuorumSettings = isTwoNode
                ?
                [
                    ("mode", "two-node"), ("wait_for_all", "false"),
                    ("start_wait", string.Create(CultureInfo.InvariantCulture, $"{token}ms")),
                ]
                : [("mode", "majority")],
            Nodes = nodes,
            Resources = resources,
            ResourceComments = isTwoNode ? TwoNodeRemarks : [],
        };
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
        notes.Add(ImportNote.At(
            address.Origin, ImportNoteSeverity.Difference,
            $"{address.WithoutPrefixLength}: the nodes use different interfaces ({string.Join(" and ", interfaceNames)}); "
            + $"each node will use the interface whose network contains the address"));
        return address with { Interface = null };
    }

    /// <summary>
    /// Adds a router's virtual IPs and hooks as resources, each colocated with the previous one, and returns the name of the last.
    /// </summary>
    private static string AddResources(
        VirtualRouter router, string? previousName, VirtualIpPreference preference, bool isTwoNode, List<ImportedResource> resources)
    {
        var first = previousName is null;
        var health = router.HealthSettings;
        void AddResource(string name, string type, ImportSourceLine origin, params (string Key, string Value)[] settings)
        {
            var unique = name;
            for (var number = 2; resources.Exists(each => each.Name == unique); number++)
                unique = string.Create(CultureInfo.InvariantCulture, $"{name}-{number}");
            var resource = new ImportedResource(unique, type) { SourceLines = [origin] }.WithSettings(settings);
            if (first)
                resource = (resource with { SourceLines = router.Origin == origin ? [origin] : [router.Origin, origin] })
                    .WithSettings(PlacementSettings(router, preference));
            else
                // Every resource except the first has a predecessor.
                resource = resource.WithSettings(("with", ImportedConfiguration.Quote(previousName!)));
            resource = resource.WithSettings([.. health]);
            resources.Add(isTwoNode ? resource.WithSettings(("split", "serve-both")) : resource);
            (previousName, first, health) = (unique, false, []);
        }
        foreach (var address in router.Addresses)
            AddResource(
                ToResourceName(router.Name), "ip", address.Origin,
                [
                    ("address", ImportedConfiguration.Quote(address.Text)),
                    .. address.Interface is { } interfaceName
                        ? [("interface", ImportedConfiguration.Quote(interfaceName))]
                        : Array.Empty<(string, string)>(),
                ]);
        foreach (var hook in router.Hooks)
            AddResource(
                ToResourceName(router.Name) + "-notify", "hook", hook.Origin,
                [.. HookSetting("started", hook.Started), .. HookSetting("stopped", hook.Stopped)]);
        return previousName!; // Every router has at least one address or hook.
    }

    private static (string Key, string Value)[] PlacementSettings(VirtualRouter router, VirtualIpPreference preference)
    {
        var settings = new List<(string Key, string Value)>();
        if (preference.PreferredNodes.Count > 0)
            settings.AddRange(
                [
                    ("prefer", $"[{string.Join(", ", preference.PreferredNodes.Select(ImportedConfiguration.Quote))}]"),
                    ("failback", preference.Failback),
                ]);
        if (router.Probes.Count > 0)
            settings.Add(("probes", $"[{string.Join(", ", router.Probes.Select(ImportedConfiguration.Quote))}]"));
        return [.. settings];
    }

    private static IEnumerable<(string Key, string Value)> HookSetting(string key, IReadOnlyList<string>? command) =>
        command is null ? [] : [(key, $"[{string.Join(", ", command.Select(ImportedConfiguration.Quote))}]")];

    private static string ToResourceName(string text) => ImportRules.ToResourceName(text, "address", 50);

    private static void ReportAddressConflicts(IReadOnlyList<VirtualRouter> routers, List<ImportedNode> nodes, List<ImportNote> notes)
    {
        var seen = new Dictionary<string, ImportSourceLine>();
        foreach (var address in routers.SelectMany(static router => router.Addresses))
        {
            if (nodes.Find(node => node.Links.Any(link => link.Address.ToString() == address.WithoutPrefixLength)) is { } owner)
                ReportError(
                    notes, address.Origin,
                    $"{address.WithoutPrefixLength} is the address of {owner.Name} itself; a virtual IP must not belong to any node");
            else if (!seen.TryAdd(address.WithoutPrefixLength, address.Origin))
                ReportError(
                    notes, address.Origin,
                    $"{address.WithoutPrefixLength} is already used in line {seen[address.WithoutPrefixLength].Number}; "
                    + $"delete one of them");
        }
    }

    // Removes notes that repeat a note from another file, because the nodes' files have most lines in common.
    private static void RemoveDuplicateNotes(List<ImportNote> notes)
    {
        var fileByText = new Dictionary<string, string>(StringComparer.Ordinal);
        notes.RemoveAll(note => !note.IsError && !fileByText.TryAdd(note.Text, note.File) && fileByText[note.Text] != note.File);
    }

    // The first file takes precedence. Report anything that only another node's file contains, so that it is not dropped silently.
    private void ReportHostDifferences(List<ImportNote> notes)
    {
        static IEnumerable<(string Text, ImportSourceLine Origin)> ComparableItems(VirtualRouter router) =>
        [
            .. router.Addresses.Select(static address => (address.WithoutPrefixLength, address.Origin)),
            .. router.Hooks.Select(static hook => (hook.Origin.Text, hook.Origin)),
            .. router.Probes.Select(probe => (probe, router.Origin)),
        ];
        foreach (var router in Hosts.Skip(1).SelectMany(static machine => machine.Routers))
            if (Hosts[0].FindMatchingRouter(router) is { } counterpart)
                notes.AddRange(
                    ComparableItems(router)
                        .ExceptBy(ComparableItems(counterpart).Select(static item => item.Text), static item => item.Text)
                        .Select(item =>
                            ImportNote.At(
                                item.Origin, ImportNoteSeverity.Decision,
                                $"{item.Text}: ignored, because {Hosts[0].File} takes precedence and does not contain it")));
            else
                notes.Add(ImportNote.At(
                    router.Origin, ImportNoteSeverity.Decision,
                    $"{router.Origin.Text}: ignored, because {Hosts[0].File} takes precedence and has no virtual router with that id "
                    + $"and address"));
    }

    private static ImportNote CreateInformationNote(ImportSourceLine at, string text) =>
        ImportNote.At(at, ImportNoteSeverity.Information, text);

    private static void ReportError(List<ImportNote> notes, ImportSourceLine at, string text) =>
        notes.Add(ImportNote.At(at, ImportNoteSeverity.Mistake, text));
}

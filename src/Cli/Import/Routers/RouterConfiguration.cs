using System.Globalization;
using System.Net;

namespace Membership.Cli.Import.Routers;

/// <summary>Translates VRRP (keepalived) and CARP (ucarp) virtual routers to a Membership configuration. Those protocols identify peers only by number and address, so the operator must name the nodes with <c>--nodes</c>.</summary>
/// <param name="Name">A display name for the imported files.</param>
/// <param name="OldKey">A clause that explains why the old password is not reused.</param>
/// <param name="Machines">The virtual routers in each node's files. If the files differ, the first node's take precedence.</param>
internal sealed record RouterConfiguration(string Name, string OldKey, IReadOnlyList<RouterMachine> Machines) : IForeignConfiguration
{
    private static readonly string[] PairRemarks =
    [
        "Two nodes alone cannot distinguish a node failure from a network partition. split: serve-both keeps the VRRP and CARP behavior: during a partition BOTH nodes",
        "hold the virtual IPs (split brain), and afterwards only the first node in prefer keeps them. A witness on a third host prevents this: docs/operating/two-node.md.",
    ];

    public IReadOnlyList<string> HostNames => [];

    public ImportedConfiguration? Translate(ImportChoices choices, List<ImportNote> notes)
    {
        var routers = Machines[0].Routers;
        if (routers.Count > 0 && choices.Nodes.Count == 0)
            Mistake(notes, routers[0].Origin, $"the imported files do not name the nodes; specify them with --nodes {Proposal(choices.Machine)}");
        if (routers.Count == 0 && !notes.Exists(static note => note.IsMistake))
            Mistake(notes, new OriginalLine(Machines[0].File, 0, ""), "nothing to import, because no virtual IP was found (virtual_ipaddress in a vrrp_instance, or --addr for ucarp). If a script starts ucarp, pass the command line shown by ps -C ucarp -o args= after mbr config import --");
        if (routers.Sum(static router => router.Addresses.Count + router.Hooks.Count) > ImportRules.ResourcesMax)
            Mistake(notes, routers[^1].Origin, $"there are more than {ImportRules.ResourcesMax} virtual IPs and hooks");
        if (notes.Exists(static note => note.IsMistake))
            return null;

        var nodes = choices.Nodes.Select(static (node, index) => new ImportedNode(index + 1, node.Name, [.. node.Links.Select(IPEndPoint.Parse)], 1)).ToList();
        var isPair = nodes.Count == 2;
        var silence = routers.Min(static router => router.Silence);
        var token = Math.Clamp((long)silence.TotalMilliseconds, ImportRules.TokenMinMs, ImportRules.TokenMaxMs);
        var resources = new List<ImportedResource>();
        var last = new Dictionary<string, string>(StringComparer.Ordinal);
        var preferences = new RouterPreferences(Machines, nodes, choices.Machine);
        foreach (var router in routers)
            last[router.Name] = Add(router with { Addresses = [.. router.Addresses.Select(address => OnEveryMachine(address, router, notes))] }, router.Follows is { } other ? last[other] : null, preferences.Of(router, notes), isPair, resources);
        SayOnce(notes);
        RefuseAddresses(routers, nodes, notes);
        Compare(notes);
        notes.Add(ImportNote.At(routers[0].Origin, NoteKind.Decision, $"the nodes now communicate over UDP and TCP port {nodes[0].Links[0].Port}; open this port if your firewall allows only VRRP or CARP"));
        if (isPair)
            notes.Add(Note(routers[0].Origin, "during a network partition both nodes hold the virtual IPs (split brain), as before (split: serve-both); a witness prevents this: docs/operating/two-node.md"));
        notes.Add(Note(routers[0].Origin, string.Create(CultureInfo.InvariantCulture, $"failover starts {silence.TotalSeconds:0.##} s after a node fails, as before; with timing: lan it would start after 1.1 s, with fast after 0.3 s")));
        return notes.Exists(static note => note.IsMistake) ? null : new ImportedConfiguration
        {
            Cluster = choices.Cluster ?? "cluster",
            Source = Name,
            OldKey = OldKey,
            TokenMs = token,
            Quorum = isPair ? [("mode", "two-node"), ("wait_for_all", "false"), ("start_wait", string.Create(CultureInfo.InvariantCulture, $"{token}ms"))] : [("mode", "majority")],
            Nodes = nodes,
            Resources = resources,
            Remarks = isPair ? PairRemarks : [],
        };
    }

    /// <summary>Suggests a value for <c>--nodes</c>, with known names and addresses filled in and placeholders for the rest.</summary>
    private string Proposal(ThisMachine machine)
    {
        var routers = Machines.SelectMany(static each => each.Routers).ToList();
        var addresses = routers.SelectMany(static router => router.Peers.Prepend(router.Source!)).Where(static address => address is not null).Distinct().ToList();
        while (addresses.Count < 2) addresses.Add(null!);
        return string.Join(',', addresses.Select((address, index) => $"{(address is not null && machine.Addresses.Any(own => own.Address.Equals(address)) ? machine.HostName : $"NAME{index + 1}")}={address?.ToString() ?? "ADDRESS"}"));
    }

    /// <summary>Clears a virtual IP's interface if the nodes' files disagree on it. The configuration has one interface name for all nodes; without it, each node uses the interface whose network contains the address.</summary>
    private ServiceAddress OnEveryMachine(ServiceAddress address, VirtualRouter router, List<ImportNote> notes)
    {
        var cards = Machines.Select(machine => machine.Same(router)?.Addresses.FirstOrDefault(each => each.Plain == address.Plain)?.Interface).OfType<string>().Distinct().ToList();
        if (cards.Count < 2)
            return address;
        notes.Add(ImportNote.At(address.Origin, NoteKind.Difference, $"{address.Plain}: the nodes use different interfaces ({string.Join(" and ", cards)}); each node will use the interface whose network contains the address"));
        return address with { Interface = null };
    }

    /// <summary>Adds a router's virtual IPs and hooks as resources, each colocated with the previous one, and returns the name of the last.</summary>
    private static string Add(VirtualRouter router, string? before, RouterPreference preference, bool isPair, List<ImportedResource> resources)
    {
        var first = before is null;
        void Next(string name, string type, OriginalLine origin, params (string Key, string Value)[] words)
        {
            var unique = name;
            for (var number = 2; resources.Exists(each => each.Name == unique); number++)
                unique = string.Create(CultureInfo.InvariantCulture, $"{name}-{number}");
            var resource = new ImportedResource(unique, type) { Origins = [origin] }.With(words);
            if (first)
                resource = (resource with { Origins = router.Origin == origin ? [origin] : [router.Origin, origin] }).With(Policy(router, preference));
            else
                resource = resource.With(("with", ImportedConfiguration.Quote(before!))); // Every resource except the first has a predecessor.
            resources.Add(isPair ? resource.With(("split", "serve-both")) : resource);
            (before, first) = (unique, false);
        }
        foreach (var address in router.Addresses)
            Next(NameOf(router.Name), "ip", address.Origin, [("address", ImportedConfiguration.Quote(address.Text)), .. address.Interface is { } card ? [("interface", ImportedConfiguration.Quote(card))] : Array.Empty<(string, string)>()]);
        foreach (var hook in router.Hooks)
            Next(NameOf(router.Name) + "-notify", "hook", hook.Origin, [.. Command("started", hook.Started), .. Command("stopped", hook.Stopped)]);
        return before!; // Every router has at least one address or hook.
    }

    private static (string Key, string Value)[] Policy(VirtualRouter router, RouterPreference preference)
    {
        var words = new List<(string Key, string Value)>();
        if (preference.Order.Count > 0)
            words.AddRange([("prefer", $"[{string.Join(", ", preference.Order.Select(ImportedConfiguration.Quote))}]"), ("failback", preference.Failback)]);
        if (router.Probes.Count > 0)
            words.Add(("probes", $"[{string.Join(", ", router.Probes.Select(ImportedConfiguration.Quote))}]"));
        return [.. words];
    }

    private static IEnumerable<(string Key, string Value)> Command(string key, IReadOnlyList<string>? command) =>
        command is null ? [] : [(key, $"[{string.Join(", ", command.Select(ImportedConfiguration.Quote))}]")];

    private static string NameOf(string text) => ImportRules.ResourceName(text, "address", 50);

    private static void RefuseAddresses(IReadOnlyList<VirtualRouter> routers, List<ImportedNode> nodes, List<ImportNote> notes)
    {
        var seen = new Dictionary<string, OriginalLine>();
        foreach (var address in routers.SelectMany(static router => router.Addresses))
        {
            if (nodes.Find(node => node.Links.Any(link => link.Address.ToString() == address.Plain)) is { } owner)
                Mistake(notes, address.Origin, $"{address.Plain} is the address of {owner.Name} itself; a virtual IP must not belong to any node");
            else if (!seen.TryAdd(address.Plain, address.Origin))
                Mistake(notes, address.Origin, $"{address.Plain} is already used in line {seen[address.Plain].Number}; delete one of them");
        }
    }

    // Removes notes that repeat a note from another file, because the nodes' files have most lines in common.
    private static void SayOnce(List<ImportNote> notes)
    {
        var said = new Dictionary<string, string>(StringComparer.Ordinal);
        notes.RemoveAll(note => !note.IsMistake && !said.TryAdd(note.Text, note.File) && said[note.Text] != note.File);
    }

    // The first file takes precedence. Report anything that only another node's file contains, so that it is not dropped silently.
    private void Compare(List<ImportNote> notes)
    {
        static IEnumerable<(string Text, OriginalLine Origin)> Sayings(VirtualRouter router) =>
        [
            .. router.Addresses.Select(static address => (address.Plain, address.Origin)),
            .. router.Hooks.Select(static hook => (hook.Origin.Text, hook.Origin)),
            .. router.Probes.Select(probe => (probe, router.Origin)),
        ];
        foreach (var router in Machines.Skip(1).SelectMany(static machine => machine.Routers))
            if (Machines[0].Same(router) is { } same)
                notes.AddRange(Sayings(router).ExceptBy(Sayings(same).Select(static saying => saying.Text), static saying => saying.Text)
                    .Select(saying => ImportNote.At(saying.Origin, NoteKind.Decision, $"{saying.Text}: ignored, because {Machines[0].File} takes precedence and does not contain it")));
            else
                notes.Add(ImportNote.At(router.Origin, NoteKind.Decision, $"{router.Origin.Text}: ignored, because {Machines[0].File} takes precedence and has no virtual router with that id and address"));
    }

    private static ImportNote Note(OriginalLine at, string text) => ImportNote.At(at, NoteKind.Information, text);

    private static void Mistake(List<ImportNote> notes, OriginalLine at, string text) => notes.Add(ImportNote.At(at, NoteKind.Mistake, text));
}

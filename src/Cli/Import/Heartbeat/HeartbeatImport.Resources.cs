using System.Globalization;
using System.Net;

namespace Membership.Cli.Import.Heartbeat;

/// <content>Imports haresources. Each line is a resource group with a preferred node. Its resources are colocated and start from left to right.</content>
internal sealed partial class HeartbeatImport
{
    private static readonly string[] PairRemarks =
    [
        "Two nodes alone cannot distinguish a node failure from a network partition. split: serve-both keeps heartbeat's behavior: during a partition BOTH nodes",
        "run these resources (split brain), and afterwards only the first node in prefer keeps them. A witness on a third host prevents this: docs/operating/two-node.md.",
    ];

    /// <summary>The resource names in use, each with the last numeric suffix that was appended to make it unique.</summary>
    private readonly Dictionary<string, int> _taken = new(StringComparer.Ordinal);

    private bool IsManaged => IsTrue(Last("crm")) || IsTrue(Last("pacemaker")) || Last("crm")?.Arguments is ["respawn" or "manual", ..] || Last("pacemaker")?.Arguments is ["respawn" or "manual", ..];

    private List<ImportedResource> ReadResources(List<ImportedNode> nodes, bool isPair)
    {
        if (IsManaged)
        {
            Decide((Last("crm") ?? Last("pacemaker"))!.Origin, "the resources are managed by Pacemaker (crm), not by haresources; add them manually under resources: (crm configure show lists them)"); // The condition above guarantees that one of the directives exists.
            return [];
        }
        if (_host.Groups is not { } groups)
        {
            Mistake(new OriginalLine(_host.PathOf(HeartbeatHost.Resources), 0, ""), "haresources is missing; copy it from /etc/ha.d too, or create an empty one");
            return [];
        }
        var policy = ReadPolicy(out var origins);
        var resources = new List<ImportedResource>();
        foreach (var group in groups)
        {
            if (resources.Count + group.Arguments.Count > ImportRules.ResourcesMax)
            {
                Mistake(group.Origin, $"this line exceeds the limit of {ImportRules.ResourcesMax} resources");
                break;
            }
            var home = nodes.Find(node => IsSameHost(node.Name, group.Word));
            if (home is null)
                Mistake(group.Origin, $"{group.Word} is not a node in ha.cf; each line must begin with the group's preferred node{(nodes.Count > 0 ? $", {string.Join(" or ", nodes.Select(static node => node.Name))}" : "")}");
            else
                AddGroup(group, home, policy, isPair, resources);
        }
        RefuseAddresses(resources, nodes);
        if (resources.Count > 0)
            resources[0] = resources[0] with { Origins = [.. origins, .. resources[0].Origins] };
        if (groups.Count == 0)
            Note(new OriginalLine(_host.PathOf(HeartbeatHost.Resources), 0, ""), "the file defines no resources; the cluster only tracks membership");
        if (isPair && resources.Count > 0)
            Note(resources[0].Origins[^1], "during a network partition both nodes run the resources (split brain), as with heartbeat (split: serve-both); a witness prevents this: docs/operating/two-node.md");
        return resources;
    }

    // Reads the settings that apply to every group: the failback policy and the probes that rank the nodes.
    private List<(string Key, string Value)> ReadPolicy(out List<OriginalLine> origins)
    {
        origins = [];
        var (word, old) = (Last("auto_failback"), Last("nice_failback"));
        var returns = word is null ? old is null || IsTrue(old) : word.First?.ToLowerInvariant() == "legacy" || IsTrue(word);
        if (word is not null && word.First?.ToLowerInvariant() is not ("true" or "on" or "yes" or "y" or "1" or "false" or "off" or "no" or "n" or "0" or "legacy"))
            Mistake(word.Origin, $"{word.Origin.Text}: use on, off or legacy");
        if (word is not null)
            origins.Add(word.Origin);
        else if (old is not null)
            Note(old.Origin, $"{old.Origin.Text}: failback: {(returns ? "always, which is how heartbeat 3 interprets this directive. To keep resources in place when a node recovers, use never" : "never")}");
        var policy = new List<(string Key, string Value)> { ("failback", returns ? "always" : "never") };
        if (ReadProbes(origins) is { Count: > 0 } probes)
            policy.Add(("probes", $"[{string.Join(", ", probes.Select(ImportedConfiguration.Quote))}]"));
        return policy;
    }

    // Ping nodes affect placement only through ipfail, which compares the connectivity of the two nodes.
    private List<string> ReadProbes(List<OriginalLine> origins)
    {
        var probes = new List<string>();
        var comparers = _directives.FindAll(static line => line.Word == "respawn" && line.Arguments.Any(static word => Path.GetFileName(word) == "ipfail"));
        foreach (var line in _directives.Where(static line => line.Word is "ping" or "ping6" or "ping_group"))
        {
            if (comparers.Count > 0)
            {
                origins.Add(line.Origin);
                probes.AddRange((line.Word == "ping_group" ? line.Arguments.Skip(1) : line.Arguments).Select(static host => $"/usr/bin/ping -c 1 -W 1 {host}"));
            }
            else
                Note(line.Origin, $"{line.Origin.Text}: had no effect without ipfail; a resource's probes: setting replaces ipfail");
        }
        foreach (var line in _directives.Where(static line => line.Word == "respawn"))
            if (comparers.Contains(line))
                origins.Add(line.Origin);
            else
                Decide(line.Origin, $"{line.Origin.Text}: a program that runs on every node belongs under the service manager; create a systemd unit for it with Restart=always");
        if (comparers.Count > 0 && probes.Count == 0)
            Note(comparers[0].Origin, $"{comparers[0].Origin.Text}: had no effect without ping or ping_group");
        if (probes.Count > ImportRules.ProbesMax)
            Differs(origins[^1], $"there are {probes.Count} ping nodes; only the first {ImportRules.ProbesMax} are imported");
        return [.. probes.Distinct().Take(ImportRules.ProbesMax)];
    }

    private void AddGroup(HeartbeatLine group, ImportedNode home, List<(string Key, string Value)> policy, bool isPair, List<ImportedResource> resources)
    {
        var isFenced = _directives.Exists(static line => line.Word is "stonith" or "stonith_host");
        var disk = group.Arguments.FirstOrDefault(static word => HeartbeatScripts.IsDisk(word.Split("::")[0]));
        var isExclusive = isFenced && disk is not null;
        if (disk is not null && !isExclusive && isPair)
            Decide(group.Origin, $"{disk.Split("::")[0]}: during a network partition both nodes would write to their disks (split brain), as with heartbeat. Replace split: serve-both with exclusive: true, or add a witness");
        if (group.Arguments.Any(static word => Parts(word)[0] == "IPaddr2")
            && group.Arguments.Any(static word => Parts(word)[0] is "ldirectord" or "LVSSyncDaemonSwap"))
            Decide(group.Origin, "IPaddr2: this script moved an address between lo and the interface, but type: ip does not. "
                + "If a director is also a real server with that address on lo, keep it as type: script, script: IPaddr2");
        string? before = null;
        foreach (var word in group.Arguments)
        {
            if (Translate(word, group) is not { } resource)
                continue;
            resource = resource with { Origins = before is null ? [group.Origin] : [] };
            resource = before is null ? resource.With([("prefer", ImportedConfiguration.Quote(home.Name)), .. policy]) : resource.With(("with", ImportedConfiguration.Quote(before)));
            resources.Add(isExclusive ? resource.With(("exclusive", "true")) : isPair ? resource.With(("split", "serve-both")) : resource);
            before = resource.Name;
        }
        if (before is null)
            Note(group.Origin, $"{group.Origin.Text}: the group is empty");
    }

    // Translates one resource of a haresources line. Returns null if it is invalid or needs no resource.
    private ImportedResource? Translate(string word, HeartbeatLine group)
    {
        var origin = group.Origin;
        switch (Parts(word))
        {
            case ["IPaddr" or "IPaddr2" or "IPv6addr", var address]: return Address(address, origin);
            case ["IPaddr" or "IPaddr2" or "IPv6addr"]:
                Mistake(origin, $"{word} has no address; use for example {word.TrimEnd(':')}::10.0.0.100/24");
                return null;
            case ["IPaddr" or "IPaddr2", ..]:
                Mistake(origin, $"{word} has more than one argument; use for example IPaddr::10.0.0.100/24/eth0");
                return null;
            case ["SendArp", var announced] when group.Arguments.Any(other => Parts(other) is ["IPaddr" or "IPaddr2", var own]
                && own.Split('/')[0] == announced.Split('/')[0]):
                Note(origin, $"{word}: not needed, because a virtual IP is announced automatically, several times");
                return null;
            case var parts: return Script(parts, origin);
        }
    }

    // Splits a resource into its script and arguments. Empty fields are dropped, because heartbeat passes the arguments through a shell.
    private static string[] Parts(string word)
    {
        if (word.StartsWith("IPv6addr::", StringComparison.Ordinal))
            return word.Split("::", 2, StringSplitOptions.RemoveEmptyEntries);   // An IPv6 address may itself contain "::".
        var fields = word.Split("::");
        string[] parts = [fields[0], .. fields.Skip(1).Where(static field => field.Length > 0)];
        return char.IsAsciiDigit(word[0]) && parts[0].Count(static letter => letter == '.') >= 3 ? ["IPaddr", .. parts] : parts;
    }

    // The format is address/mask/interface:label/broadcast. The third field may also be the broadcast address.
    private ImportedResource? Address(string text, OriginalLine origin)
    {
        var parts = text.Split('/', StringSplitOptions.RemoveEmptyEntries);   // Extra slashes are ignored.
        var prefix = parts.Length > 1 ? ImportRules.PrefixLength(parts[1]) : 0;
        var why = $"{text} is not an IP address; use an address such as 10.0.0.100/24";
        var address = prefix is { } length && parts.Length > 0 ? ImportRules.ServiceAddress(parts[0], length, out why) : null;
        var card = parts.Skip(2).FirstOrDefault(static part => !char.IsAsciiDigit(part[0]))?.Split(':')[0];
        if (address is null || (card is not null && !ImportRules.IsInterface(card)))
        {
            Mistake(origin, address is null ? why : $"{card} is not a valid network interface name");
            return null;
        }
        var rest = parts.Skip(2).ToList();
        var named = rest.FindIndex(static part => !char.IsAsciiDigit(part[0]));
        if (named >= 0 && rest[named].Contains(':', StringComparison.Ordinal))
            Differs(origin, $"{parts[0]}: the label {rest[named]} is not imported, so the virtual IP appears in ip address but not in ifconfig {rest[named]}");
        foreach (var other in rest.Where((_, index) => index != named))
            Differs(origin, $"{parts[0]}: its broadcast address {other} is not imported; "
                + "the highest address of the network is used instead");
        var resource = new ImportedResource(Unique(address.Split('/')[0].Replace(':', '-')), "ip").With(("address", ImportedConfiguration.Quote(address)));
        return card is null ? resource : resource.With(("interface", ImportedConfiguration.Quote(card)));
    }

    // Heartbeat searches its own resource.d directory first, so a script there takes precedence over a systemd unit of the same name.
    private ImportedResource? Script(string[] parts, OriginalLine origin)
    {
        if (parts[0].Length == 0 || parts[0] is "." or ".." || (parts[0].Contains('/', StringComparison.Ordinal) && !ImportRules.IsProgram(parts[0])))
        {
            Mistake(origin, $"{parts[0]} is neither a script name nor an absolute path");
            return null;
        }
        var (script, arguments) = (parts[0], parts[1..]);
        var plain = Path.GetFileName(script);
        var name = Unique(Name(arguments is [var first, ..] && _taken.ContainsKey(plain) ? $"{plain}-{Path.GetFileName(first)}" : plain));
        var isOwn = _choices.Machine.HasFile($"/etc/ha.d/resource.d/{script}") || _choices.Machine.HasFile($"{_host.Folder}/resource.d/{script}");
        if (arguments.Length == 0 && !isOwn && _choices.Machine.HasUnit(script))
            return new ImportedResource(name, "systemd").With(("unit", ImportedConfiguration.Quote(script)));
        if (!isOwn && !_choices.Machine.HasFile($"/etc/init.d/{script}") && !script.StartsWith('/'))
            Decide(origin, $"{script}: {HeartbeatScripts.WhenMissing(script)}");
        var resource = HeartbeatScripts.Resource(name, script, arguments);
        if (resource.Type == "script")
            Differs(origin, $"{name}: scripts now have timeouts, unlike with heartbeat; raise start_timeout, stop_timeout (60s each) "
                + "or check_timeout (10s, for status) if the script needs longer");
        if (HeartbeatScripts.IsMonitored(script))
            Differs(origin, $"{name}: the script's status action is called every 10s on all nodes, "
                + "to detect a failure or a disk that is in use on the standby node");
        else if (resource.Type == "script")
            Note(origin, $"{name}: as with heartbeat, a failure after startup is not detected; if the script's status action is reliable, "
                + "remove monitor: false");
        return resource;
    }

    private static string Name(string text) => ImportRules.ResourceName(text, "resource", 60);

    private string Unique(string name)
    {
        var unique = name;
        for (var count = _taken.GetValueOrDefault(name, 1) + 1; !_taken.TryAdd(unique, 1); count++)
            (unique, _taken[name]) = (string.Create(CultureInfo.InvariantCulture, $"{name}-{count}"), count);
        return unique;
    }

    private void RefuseAddresses(List<ImportedResource> resources, List<ImportedNode> nodes)
    {
        var seen = new Dictionary<IPAddress, OriginalLine>();
        OriginalLine? at = null;
        foreach (var resource in resources)
        {
            at = resource.Origins is [var first, ..] ? first : at!; // The first resource of each group carries the source line.
            if (resource.Type != "ip" || ForeignAddress.Parse(resource.Words[0].Value.Trim('"').Split('/')[0]) is not { } address)
                continue;
            if (nodes.Find(node => node.Links.Any(link => link.Address.Equals(address))) is { } owner)
                Mistake(at, $"{address} is the address of {owner.Name} itself; a virtual IP must not belong to any node. Choose an unused address");
            else if (!seen.TryAdd(address, at))
                Mistake(at, $"{address} is already used in line {seen[address].Number}; delete one of them");
        }
    }
}

using System.Globalization;
using System.Net;

namespace Membership.Cli.Import.Heartbeat;

/// <content>haresources: each line is a group with its home; what stands in it starts from left to right and runs together.</content>
internal sealed partial class HeartbeatImport
{
    private static readonly string[] PairRemarks =
    [
        "Two machines without a third cannot tell a dead partner from a cut cable. split: serve-both does what heartbeat did: while they do not see each",
        "other BOTH run what follows, and when they do, the first in prefer goes on alone. A witness on any third machine ends that: docs/operating/two-node.md.",
    ];

    /// <summary>Names of resources, each with the last number that was put behind it.</summary>
    private readonly Dictionary<string, int> _taken = new(StringComparer.Ordinal);

    private bool IsManaged => IsTrue(Last("crm")) || IsTrue(Last("pacemaker")) || Last("crm")?.Arguments is ["respawn" or "manual", ..] || Last("pacemaker")?.Arguments is ["respawn" or "manual", ..];

    private List<ImportedResource> ReadResources(List<ImportedNode> nodes, bool isPair)
    {
        if (IsManaged)
        {
            Decide((Last("crm") ?? Last("pacemaker"))!.Origin, "the resources are with the cluster resource manager and not in haresources; write them by hand into resources: (crm configure show lists them)"); // IsManaged
            return [];
        }
        if (_host.Groups is not { } groups)
        {
            Mistake(new OriginalLine(_host.PathOf(HeartbeatHost.Resources), 0, ""), "there is no haresources; copy it from /etc/ha.d too, or write an empty one");
            return [];
        }
        var policy = ReadPolicy(out var origins);
        var resources = new List<ImportedResource>();
        foreach (var group in groups)
        {
            if (resources.Count + group.Arguments.Count > ImportRules.ResourcesMax)
            {
                Mistake(group.Origin, $"there are more than {ImportRules.ResourcesMax} resources up to here");
                break;
            }
            var home = nodes.Find(node => IsSameHost(node.Name, group.Word));
            if (home is null)
                Mistake(group.Origin, $"{group.Word} is no node of ha.cf; a line begins with the node that the resources belong to{(nodes.Count > 0 ? $", {string.Join(" or ", nodes.Select(static node => node.Name))}" : "")}");
            else
                AddGroup(group, home, policy, isPair, resources);
        }
        RefuseAddresses(resources, nodes);
        if (resources.Count > 0)
            resources[0] = resources[0] with { Origins = [.. origins, .. resources[0].Origins] };
        if (groups.Count == 0)
            Note(new OriginalLine(_host.PathOf(HeartbeatHost.Resources), 0, ""), "the file names nothing to run; the nodes only see each other");
        if (isPair && resources.Count > 0)
            Note(resources[0].Origins[^1], "while the two machines do not see each other, both run the resources, as with heartbeat (split: serve-both); a witness ends that: docs/operating/two-node.md");
        return resources;
    }

    // What every group gets: where to go back to, and what speaks for a node.
    private List<(string Key, string Value)> ReadPolicy(out List<OriginalLine> origins)
    {
        origins = [];
        var (word, old) = (Last("auto_failback"), Last("nice_failback"));
        var returns = word is null ? old is null || IsTrue(old) : word.First?.ToLowerInvariant() == "legacy" || IsTrue(word);
        if (word is not null && word.First?.ToLowerInvariant() is not ("true" or "on" or "yes" or "y" or "1" or "false" or "off" or "no" or "n" or "0" or "legacy"))
            Mistake(word.Origin, $"{word.Origin.Text}: write on, off or legacy");
        if (word is not null)
            origins.Add(word.Origin);
        else if (old is not null)
            Note(old.Origin, $"{old.Origin.Text}: failback: {(returns ? "always, as heartbeat 3 reads this word. If resources should stay where they are after a repair, write never" : "never")}");
        var policy = new List<(string Key, string Value)> { ("failback", returns ? "always" : "never") };
        if (ReadProbes(origins) is { Count: > 0 } probes)
            policy.Add(("probes", $"[{string.Join(", ", probes.Select(ImportedConfiguration.Quote))}]"));
        return policy;
    }

    // Only ipfail compared what the two machines could ping.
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
                Note(line.Origin, $"{line.Origin.Text}: without ipfail nothing came of it; probes: of a resource does what ipfail did");
        }
        foreach (var line in _directives.Where(static line => line.Word == "respawn"))
            if (comparers.Contains(line))
                origins.Add(line.Origin);
            else
                Decide(line.Origin, $"{line.Origin.Text}: what runs on every machine belongs to the service manager; write a unit for it with Restart=always");
        if (comparers.Count > 0 && probes.Count == 0)
            Note(comparers[0].Origin, $"{comparers[0].Origin.Text}: without ping or ping_group nothing came of it");
        if (probes.Count > ImportRules.ProbesMax)
            Differs(origins[^1], $"there are {probes.Count} ping nodes; the first {ImportRules.ProbesMax} count");
        return [.. probes.Distinct().Take(ImportRules.ProbesMax)];
    }

    private void AddGroup(HeartbeatLine group, ImportedNode home, List<(string Key, string Value)> policy, bool isPair, List<ImportedResource> resources)
    {
        var isFenced = _directives.Exists(static line => line.Word is "stonith" or "stonith_host");
        var disk = group.Arguments.FirstOrDefault(static word => HeartbeatScripts.IsDisk(word.Split("::")[0]));
        var isExclusive = isFenced && disk is not null;
        if (disk is not null && !isExclusive && isPair)
            Decide(group.Origin, $"{disk.Split("::")[0]}: at a cut cable both machines would write to their disks, as with heartbeat. Better write exclusive: true in place of split: serve-both, or add a witness");
        if (group.Arguments.Any(static word => Parts(word)[0] == "IPaddr2")
            && group.Arguments.Any(static word => Parts(word)[0] is "ldirectord" or "LVSSyncDaemonSwap"))
            Decide(group.Origin, "IPaddr2: it moved an address between lo and the interface, and type: ip does not. "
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

    // null: nothing has to run for it.
    private ImportedResource? Translate(string word, HeartbeatLine group)
    {
        var origin = group.Origin;
        switch (Parts(word))
        {
            case ["IPaddr" or "IPaddr2" or "IPv6addr", var address]: return Address(address, origin);
            case ["IPaddr" or "IPaddr2" or "IPv6addr"]:
                Mistake(origin, $"{word} has no address; write {word.TrimEnd(':')}::10.0.0.100/24");
                return null;
            case ["IPaddr" or "IPaddr2", ..]:
                Mistake(origin, $"{word} has more than one argument; write IPaddr::10.0.0.100/24/eth0");
                return null;
            case ["SendArp", var announced] when group.Arguments.Any(other => Parts(other) is ["IPaddr" or "IPaddr2", var own]
                && own.Split('/')[0] == announced.Split('/')[0]):
                Note(origin, $"{word}: an address is announced by itself, several times");
                return null;
            case var parts: return Script(parts, origin);
        }
    }

    // The script and its arguments. heartbeat passes them through a shell, so an empty field is no argument.
    private static string[] Parts(string word)
    {
        if (word.StartsWith("IPv6addr::", StringComparison.Ordinal))
            return word.Split("::", 2, StringSplitOptions.RemoveEmptyEntries);   // such an address may have :: itself
        var fields = word.Split("::");
        string[] parts = [fields[0], .. fields.Skip(1).Where(static field => field.Length > 0)];
        return char.IsAsciiDigit(word[0]) && parts[0].Count(static letter => letter == '.') >= 3 ? ["IPaddr", .. parts] : parts;
    }

    // address/mask/interface:label/broadcast, where the third part may be the broadcast address.
    private ImportedResource? Address(string text, OriginalLine origin)
    {
        var parts = text.Split('/', StringSplitOptions.RemoveEmptyEntries);   // a slash too many changes nothing
        var prefix = parts.Length > 1 ? ImportRules.PrefixLength(parts[1]) : 0;
        var why = $"{text} is no address; write for example 10.0.0.100/24";
        var address = prefix is { } length && parts.Length > 0 ? ImportRules.ServiceAddress(parts[0], length, out why) : null;
        var card = parts.Skip(2).FirstOrDefault(static part => !char.IsAsciiDigit(part[0]))?.Split(':')[0];
        if (address is null || (card is not null && !ImportRules.IsInterface(card)))
        {
            Mistake(origin, address is null ? why : $"{card} is not the name of a network interface");
            return null;
        }
        var rest = parts.Skip(2).ToList();
        var named = rest.FindIndex(static part => !char.IsAsciiDigit(part[0]));
        if (named >= 0 && rest[named].Contains(':', StringComparison.Ordinal))
            Differs(origin, $"{parts[0]}: has no label {rest[named]} any more: ip address shows it, ifconfig {rest[named]} does not");
        foreach (var other in rest.Where((_, index) => index != named))
            Differs(origin, $"{parts[0]}: its broadcast address {other} is not imported; "
                + "the highest address of the network serves as that");
        var resource = new ImportedResource(Unique(address.Split('/')[0].Replace(':', '-')), "ip").With(("address", ImportedConfiguration.Quote(address)));
        return card is null ? resource : resource.With(("interface", ImportedConfiguration.Quote(card)));
    }

    // heartbeat looks into its own folder first, so a unit of the same name is another thing there.
    private ImportedResource? Script(string[] parts, OriginalLine origin)
    {
        if (parts[0].Length == 0 || parts[0] is "." or ".." || (parts[0].Contains('/', StringComparison.Ordinal) && !ImportRules.IsProgram(parts[0])))
        {
            Mistake(origin, $"{parts[0]} is neither the name of a script nor its absolute path");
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
            Differs(origin, $"{name}: heartbeat waited for a script without a limit; raise start_timeout, stop_timeout (60s each) "
                + "or check_timeout (10s, for status) if it needs longer");
        if (HeartbeatScripts.IsMonitored(script))
            Differs(origin, $"{name}: its status is called every 10s on all nodes, "
                + "to notice a failure and a disk that is in use on the standby");
        else if (resource.Type == "script")
            Note(origin, $"{name}: as with heartbeat, a failure after its start goes unnoticed; if its status is reliable, "
                + "delete monitor: false");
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
            at = resource.Origins is [var first, ..] ? first : at!; // each group begins with its line
            if (resource.Type != "ip" || ForeignAddress.Parse(resource.Words[0].Value.Trim('"').Split('/')[0]) is not { } address)
                continue;
            if (nodes.Find(node => node.Links.Any(link => link.Address.Equals(address))) is { } owner)
                Mistake(at, $"{address} is the address of {owner.Name} itself; a service address belongs to no machine. Choose one that is free");
            else if (!seen.TryAdd(address, at))
                Mistake(at, $"{address} stands in line {seen[address].Number} already; delete one of them");
        }
    }
}

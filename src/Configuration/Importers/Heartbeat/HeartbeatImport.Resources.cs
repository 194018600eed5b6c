using System.Globalization;
using System.Net;
using Membership.Settings;

namespace Membership.Import.Heartbeat;

/// <content>
/// Imports haresources. Each line is a resource group with a preferred node. Its resources are colocated and start from left to right.
/// </content>
internal sealed partial class HeartbeatImport
{
    private static readonly string[] TwoNodeRemarks =
    [
        "Two nodes alone cannot distinguish a node failure from a network partition. split: serve-both keeps heartbeat's behavior: "
        + "during a partition BOTH nodes",
        "run these resources (split brain), and afterwards only the first node in prefer keeps them. "
        + "A witness on a third host prevents this: docs/recipes/two-node.md.",
    ];

    /// <summary>The resource names in use, each with the last numeric suffix that was appended to make it unique.</summary>
    private readonly Dictionary<string, int> _usedNames = new(StringComparer.Ordinal);

    private readonly HashSet<string> _usedDevices = [];

    private bool UsesPacemaker =>
        IsTrue(FindLastDirective("crm")) || IsTrue(FindLastDirective("pacemaker"))
        || FindLastDirective("crm")?.Arguments is ["respawn" or "manual", ..]
        || FindLastDirective("pacemaker")?.Arguments is ["respawn" or "manual", ..];

    private List<ImportedResource> ReadResources(List<ImportedNode> nodes, bool isTwoNode)
    {
        if (UsesPacemaker)
        {
            // The condition above guarantees that one of the directives exists.
            ReportActionNeeded(
                (FindLastDirective("crm") ?? FindLastDirective("pacemaker"))!.Origin,
                "the resources are managed by Pacemaker (crm), not by haresources; add them manually under resources: "
                + "(crm configure show lists them)");
            var placement = _directives.Where(static line =>
                line.Keyword is "ping" or "ping6" or "ping_group" or "respawn" or "auto_failback" or "nice_failback");
            foreach (var line in placement.Concat(_host.Groups ?? []))
                ReportDifference(line.Origin, $"{line.Origin.Text}: not imported, because Pacemaker manages the resources");
            return [];
        }
        if (_host.Groups is not { } groups)
        {
            ReportError(
                new ImportSourceLine(_host.PathOf(HeartbeatNodeFiles.ResourcesFile), 0, ""),
                "haresources is missing; copy it from /etc/ha.d too, or create an empty one");
            return [];
        }
        var policy = ReadPlacementPolicy(out var origins);
        var resources = new List<ImportedResource>();
        foreach (var group in groups)
        {
            if (resources.Count + group.Arguments.Count > ConfigurationLimits.ResourcesMax)
            {
                ReportError(group.Origin, $"this line exceeds the limit of {ConfigurationLimits.ResourcesMax} resources");
                break;
            }
            var preferredNode = nodes.Find(node => IsSameHost(node.Name, group.Keyword));
            if (preferredNode is null)
                ReportError(
                    group.Origin,
                    $"{group.Keyword} is not a node in ha.cf; each line must begin with the group's preferred "
                    + $"node{(nodes.Count > 0 ? $", {string.Join(" or ", nodes.Select(static node => node.Name))}" : "")}");
            else
                AddResourceGroup(group, preferredNode, nodes, policy, isTwoNode, resources);
        }
        ReportAddressConflicts(resources, nodes);
        if (resources.Count > 0)
            resources[0] = resources[0] with { SourceLines = [.. origins, .. resources[0].SourceLines] };
        if (groups.Count == 0)
            ReportInformation(
                new ImportSourceLine(_host.PathOf(HeartbeatNodeFiles.ResourcesFile), 0, ""),
                "the file defines no resources; the cluster only tracks membership");
        if (resources.Find(static resource => resource.Type == "ip") is { SourceLines: [.., var addressLine] })
            ReportDifference(
                addressLine, "a group stops or moves when the interface of its address loses carrier, which heartbeat ignored");
        if (resources.Exists(ServesBothPartitions))
            ReportInformation(
                resources[0].SourceLines[^1],
                "during a network partition both nodes run the resources with split: serve-both (split brain), as with heartbeat; "
                + "a witness prevents this: docs/recipes/two-node.md");
        return resources;
    }

    private static bool ServesBothPartitions(ImportedResource resource) => resource.Settings.Contains(("split", "serve-both"));

    // Reads the settings that apply to every group: the failback policy and the probes that rank the nodes.
    private List<(string Key, string Value)> ReadPlacementPolicy(out List<ImportSourceLine> origins)
    {
        origins = [];
        var (autoFailback, niceFailback) = (FindLastDirective("auto_failback"), FindLastDirective("nice_failback"));
        var failsBack = autoFailback is null
            ? niceFailback is null || IsTrue(niceFailback)
            : autoFailback.FirstArgument?.ToLowerInvariant() == "legacy" || IsTrue(autoFailback);
        if (autoFailback is not null
            && autoFailback.FirstArgument?.ToLowerInvariant()
                is not ("true" or "on" or "yes" or "y" or "1" or "false" or "off" or "no" or "n" or "0" or "legacy"))
            ReportError(autoFailback.Origin, $"{autoFailback.Origin.Text}: use on, off or legacy");
        if (autoFailback is not null && niceFailback is not null)
            ReportInformation(niceFailback.Origin, $"{niceFailback.Origin.Text}: not imported; auto_failback overrides it");
        if (autoFailback is not null)
            origins.Add(autoFailback.Origin);
        else if (niceFailback is not null)
            ReportInformation(
                niceFailback.Origin,
                $"{niceFailback.Origin.Text}: failback: "
                + $"{(failsBack ? "always, which is how heartbeat 3 interprets this directive. To keep resources in place when a node recovers, use never" : "never")}");
        var policy = new List<(string Key, string Value)> { ("failback", failsBack ? "always" : "never") };
        if (ReadProbes(origins) is { Count: > 0 } probes)
            policy.Add(("probes", $"[{string.Join(", ", probes.Select(ImportedConfiguration.Quote))}]"));
        return policy;
    }

    // Ping nodes affect placement only through ipfail, which compares the connectivity of the two nodes.
    private List<string> ReadProbes(List<ImportSourceLine> origins)
    {
        var probes = new List<string>();
        var ipfailLines = _directives.FindAll(
            static line => line.Keyword == "respawn" && line.Arguments.Any(static word => Path.GetFileName(word) == "ipfail"));
        foreach (var line in _directives.Where(static line => line.Keyword is "ping" or "ping6" or "ping_group"))
        {
            if (ipfailLines.Count > 0)
            {
                origins.Add(line.Origin);
                if (line is { Keyword: "ping_group", Arguments.Count: > 2 })
                    ReportDifference(line.Origin, $"{line.Origin.Text}: each host is a probe of its own, whereas any one answered for all");
                probes.AddRange(
                    (line.Keyword == "ping_group" ? line.Arguments.Skip(1) : line.Arguments)
                        .Select(static host => $"/usr/bin/ping -c 1 -W 1 {host}"));
            }
            else
                ReportInformation(
                    line.Origin, $"{line.Origin.Text}: had no effect without ipfail; a resource's probes: setting replaces ipfail");
        }
        foreach (var line in _directives.Where(static line => line.Keyword == "respawn"))
            if (ipfailLines.Contains(line))
                origins.Add(line.Origin);
            else
                ReportActionNeeded(
                    line.Origin,
                    $"{line.Origin.Text}: a program that runs on every node belongs under the service manager; "
                    + $"create a systemd unit for it with User={line.FirstArgument} and Restart=always");
        if (ipfailLines.Count > 0 && probes.Count == 0)
            ReportInformation(ipfailLines[0].Origin, $"{ipfailLines[0].Origin.Text}: had no effect without ping or ping_group");
        if (probes.Count > ConfigurationLimits.HealthCommandsMax)
            ReportDifference(
                origins[^1], $"there are {probes.Count} ping nodes; only the first {ConfigurationLimits.HealthCommandsMax} are imported");
        return [.. probes.Distinct().Take(ConfigurationLimits.HealthCommandsMax)];
    }

    private void AddResourceGroup(
        HeartbeatLine group,
        ImportedNode preferredNode,
        List<ImportedNode> nodes,
        List<(string Key, string Value)> policy,
        bool isTwoNode,
        List<ImportedResource> resources)
    {
        var isExclusive = IsFenced || group.Arguments.Any(static word => HeartbeatScripts.UsesDisk(SplitResource(word)));
        if (isExclusive && !IsFenced)
            ReportActionNeeded(
                group.Origin,
                "the group is exclusive although heartbeat did not fence, because two nodes that write to its disk would destroy data. "
                + "Add fence devices, or run mbr node confirm-down after a node has failed");
        if (group.Arguments.Any(static word => SplitResource(word)[0] == "IPaddr2")
            && group.Arguments.Any(static word => SplitResource(word)[0] is "ldirectord" or "LVSSyncDaemonSwap"))
            ReportActionNeeded(group.Origin, "IPaddr2: this script moved an address between lo and the interface, but type: ip does not. "
                + "If a director is also a real server with that address on lo, keep it as type: script, script: IPaddr2");
        string? previousName = null;
        foreach (var word in group.Arguments)
        {
            if ((TranslateDrbd(word, group.Origin, nodes) ?? TranslateResource(word, group)) is not { } resource)
                continue;
            resource = resource with { SourceLines = previousName is null ? [group.Origin] : [] };
            resource = previousName is null
                ? resource.WithSettings([("prefer", ImportedConfiguration.Quote(preferredNode.Name)), .. policy])
                : resource.WithSettings(("with", ImportedConfiguration.Quote(previousName)));
            if (!isExclusive && resource.Type == "mount")
                resource = resource.WithSettings(("exclusive", "false"));   // Several nodes can mount a network share.
            resources.Add(
                isExclusive ? resource.WithSettings(("exclusive", "true"))
                    : isTwoNode ? resource.WithSettings(("split", "serve-both"))
                    : resource);
            previousName = resource.Name;
        }
        if (previousName is null)
            ReportInformation(group.Origin, $"{group.Origin.Text}: the group is empty");
    }

    // Returns null for any other script, and for a drbddisk that type: drbd cannot replace, such as one for all DRBD resources.
    private ImportedResource? TranslateDrbd(string word, ImportSourceLine origin, List<ImportedNode> nodes)
    {
        if (SplitResource(word) is not ["drbddisk", var resource] || nodes.Count != 2 || !ImportedDrbd.IsResourceName(resource)
            || !_usedDevices.Add($"drbd:{resource}"))
            return null;
        var name = MakeUniqueName(ToResourceName($"drbd-{resource}"));
        ReportActionNeeded(origin, $"{name}: {ImportedDrbd.NextSteps}");
        return new ImportedResource(name, "drbd").WithSettings(
            ("resource", ImportedConfiguration.Quote(resource)),
            ("copies", ImportedConfiguration.FormatList(nodes.ConvertAll(static node => node.Name))));
    }

    // Translates one resource of a haresources line. Returns null if it is invalid or needs no resource.
    private ImportedResource? TranslateResource(string word, HeartbeatLine group)
    {
        var origin = group.Origin;
        switch (SplitResource(word))
        {
            case ["IPaddr" or "IPaddr2" or "IPv6addr", var address]: return TranslateVirtualIp(address, origin);
            case ["IPaddr" or "IPaddr2" or "IPv6addr"]:
                ReportError(origin, $"{word} has no address; use for example {word.TrimEnd(':')}::10.0.0.100/24");
                return null;
            case ["IPaddr" or "IPaddr2", ..]:
                ReportError(origin, $"{word} has more than one argument; use for example IPaddr::10.0.0.100/24/eth0");
                return null;
            case ["SendArp", var announced] when group.Arguments.Any(other => SplitResource(other) is ["IPaddr" or "IPaddr2", var own]
                && own.Split('/')[0] == announced.Split('/')[0]):
                ReportInformation(origin, $"{word}: not needed, because a virtual IP is announced automatically, several times");
                return null;
            case var parts: return TranslateScript(parts, origin);
        }
    }

    // Splits a resource into its script and arguments. Empty fields are dropped, because heartbeat passes the arguments through a shell.
    private static string[] SplitResource(string word)
    {
        if (word.StartsWith("IPv6addr::", StringComparison.Ordinal))
            return word.Split("::", 2, StringSplitOptions.RemoveEmptyEntries);   // An IPv6 address may itself contain "::".
        var fields = word.Split("::");
        string[] parts = [fields[0], .. fields.Skip(1).Where(static field => field.Length > 0)];
        return char.IsAsciiDigit(word[0]) && parts[0].Count(static letter => letter == '.') >= 3 ? ["IPaddr", .. parts] : parts;
    }

    // The format is address/mask/interface:label/broadcast. The third field may also be the broadcast address.
    private ImportedResource? TranslateVirtualIp(string text, ImportSourceLine origin)
    {
        var parts = text.Split('/', StringSplitOptions.RemoveEmptyEntries);   // Extra slashes are ignored.
        var prefix = parts.Length > 1 ? ImportRules.ParsePrefixLength(parts[1]) : 0;
        var why = $"{text} is not an IP address; use an address such as 10.0.0.100/24";
        var address = prefix is { } length && parts.Length > 0 ? ImportRules.FormatVirtualIp(parts[0], length, out why) : null;
        var interfaceName = parts.Skip(2).FirstOrDefault(static part => !char.IsAsciiDigit(part[0]))?.Split(':')[0];
        if (address is null || (interfaceName is not null && !ImportRules.IsValidInterfaceName(interfaceName)))
        {
            ReportError(origin, address is null ? why : $"{interfaceName} is not a valid network interface name");
            return null;
        }
        var rest = parts.Skip(2).ToList();
        var interfaceIndex = rest.FindIndex(static part => !char.IsAsciiDigit(part[0]));
        var label = interfaceIndex >= 0 && rest[interfaceIndex].Contains(':', StringComparison.Ordinal)
            ? ImportRules.CheckLabel(rest[interfaceIndex], address.Split('/')[0], origin, _notes)
            : null;
        foreach (var other in rest.Where((_, index) => index != interfaceIndex))
            ReportDifference(origin, $"{parts[0]}: its broadcast address {other} is not imported; "
                + "the highest address of the network is used instead");
        var resource = new ImportedResource(MakeUniqueName(address.Split('/')[0].Replace(':', '-')), "ip")
            .WithSettings(("address", ImportedConfiguration.Quote(address)));
        if (interfaceName is not null) resource = resource.WithSettings(("interface", ImportedConfiguration.Quote(interfaceName)));
        return label is null ? resource : resource.WithSettings(("label", ImportedConfiguration.Quote(label)));
    }

    // Heartbeat searches its own resource.d directory first, so a script there takes precedence over a systemd unit of the same name.
    private ImportedResource? TranslateScript(string[] parts, ImportSourceLine origin)
    {
        if (parts[0].Length == 0 || parts[0] is "." or ".."
            || (parts[0].Contains('/', StringComparison.Ordinal) && !ImportRules.IsAbsoluteProgramPath(parts[0])))
        {
            ReportError(origin, $"{parts[0]} is neither a script name nor an absolute path");
            return null;
        }
        var (script, arguments) = (parts[0], parts[1..]);
        var fileName = Path.GetFileName(script);
        var name = MakeUniqueName(ToResourceName(
            arguments is [var first, ..] && _usedNames.ContainsKey(fileName) ? $"{fileName}-{Path.GetFileName(first)}" : fileName));
        if (HeartbeatScripts.FindReplacement(name, script, arguments, _usedDevices) is { } replacement)
        {
            ReportDifference(
                origin, $"{name}: becomes type: {replacement.Type}, which has timeouts and is checked periodically on all nodes; "
                    + "raise start_timeout or stop_timeout if the disk needs longer");
            return replacement;
        }
        var isHeartbeatScript = _options.Machine.HasFile($"/etc/ha.d/resource.d/{script}")
            || _options.Machine.HasFile($"{_host.Folder}/resource.d/{script}");
        if (arguments.Length == 0 && !isHeartbeatScript && _options.Machine.HasSystemdUnit(script))
            return new ImportedResource(name, "systemd").WithSettings(("unit", ImportedConfiguration.Quote(script)));
        if (!isHeartbeatScript && !_options.Machine.HasFile($"/etc/init.d/{script}") && !script.StartsWith('/'))
            ReportActionNeeded(origin, $"{script}: {HeartbeatScripts.DescribeMissingScript(script)}");
        if (fileName == "MailTo") ReportInformation(origin, $"{name}: stays a script; {ImportedAlerts.ReplaceMailTo}");
        var resource = HeartbeatScripts.CreateResource(name, script, arguments);
        if (resource.Type == "script")
            ReportDifference(
                origin, $"{name}: scripts now have timeouts, unlike with heartbeat; raise start_timeout, stop_timeout (60s each) "
                    + "or check_timeout (10s, for status) if the script needs longer");
        if (HeartbeatScripts.IsMonitored(script))
            ReportDifference(origin, $"{name}: the script's status action is called every 10s on all nodes, "
                + "to detect a failure or a disk that is in use on the standby node");
        else if (resource.Type == "script")
            ReportInformation(
                origin, $"{name}: as with heartbeat, a failure after startup is not detected; if the script's status action is reliable, "
                    + "remove monitor: false");
        return resource;
    }

    private static string ToResourceName(string text) => ImportRules.ToResourceName(text, "resource", 60);

    private string MakeUniqueName(string name)
    {
        var unique = name;
        for (var count = _usedNames.GetValueOrDefault(name, 1) + 1; !_usedNames.TryAdd(unique, 1); count++)
            (unique, _usedNames[name]) = (string.Create(CultureInfo.InvariantCulture, $"{name}-{count}"), count);
        return unique;
    }

    private void ReportAddressConflicts(List<ImportedResource> resources, List<ImportedNode> nodes)
    {
        var seen = new Dictionary<IPAddress, ImportSourceLine>();
        ImportSourceLine? at = null;
        foreach (var resource in resources)
        {
            at = resource.SourceLines is [var first, ..] ? first : at!; // The first resource of each group carries the source line.
            if (resource.Type != "ip" || ImportedAddressParser.Parse(resource.Settings[0].Value.Trim('"').Split('/')[0]) is not { } address)
                continue;
            if (nodes.Find(node => node.Links.Any(link => link.Address.Equals(address))) is { } owner)
                ReportError(
                    at,
                    $"{address} is the address of {owner.Name} itself; a virtual IP must not belong to any node. Choose an unused address");
            else if (!seen.TryAdd(address, at))
                ReportError(at, $"{address} is already used in line {seen[address].Number}; delete one of them");
        }
    }
}

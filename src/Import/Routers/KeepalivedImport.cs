using System.Globalization;
using System.Net;
using Membership.Import.Balancers;
using Membership.Settings;

namespace Membership.Import.Routers;

/// <summary>Extracts the virtual routers from a keepalived.conf and reports every line that it does not use.</summary>
internal sealed partial class KeepalivedImport
{
    private const string DefaultConfigPath = "/etc/keepalived/keepalived.conf";
    private const double PrioritySkewDivisor = 256;
    private const int AddressOwnerPriority = 255;
    private const int DefaultPriority = 100;

    private readonly IReadOnlyList<KeepalivedLine> _lines;
    private readonly LocalHostFacts _machine;
    private readonly bool _coexists;
    private readonly List<ImportNote> _notes;
    private readonly TrackScriptTranslator _trackScripts;
    private readonly HashSet<string> _instancesInSyncGroups = new(StringComparer.Ordinal);

    private KeepalivedImport(IReadOnlyList<KeepalivedLine> lines, ImportOptions options, List<ImportNote> notes)
    {
        (_lines, _machine, _coexists, _notes) = (lines, options.Machine, options.Coexists, notes);
        _trackScripts = new TrackScriptTranslator(_machine, notes, ReadNumber);
    }

    /// <summary>Reads the virtual routers from one node's keepalived.conf.</summary>
    public static NodeVirtualRouters Run(string file, IReadOnlyList<KeepalivedLine> lines, ImportOptions options, List<ImportNote> notes)
    {
        var import = new KeepalivedImport(lines, options, notes);
        var services = new KeepalivedServiceReader(
            lines, notes, import.ReadNumber, line => import.ParseCommand(line, "the health check of the server")).Read();
        return new(file, import.Read()) { Services = services, CandidateNames = GuessHostNames(file, lines, options.Machine) };
    }

    // Guesses which node a file belongs to. The file at keepalived's default path belongs to this host, and router_id often contains the
    // host name.
    private static string[] GuessHostNames(string file, IReadOnlyList<KeepalivedLine> lines, LocalHostFacts machine) =>
        [
            .. new[]
            {
                Path.GetFullPath(file) == DefaultConfigPath ? machine.HostName : null,
                lines.FirstOrDefault(static line => line.Key == "global_defs")?.ConsumeLastChild("router_id")?.Value,
            }.OfType<string>(),
        ];

    private List<VirtualRouter> Read()
    {
        foreach (var line in _lines.Where(static line => line.Key is not ("vrrp_instance" or "vrrp_sync_group")))
            ReportUnsupportedKeyword(line);
        var routers = _lines.Where(static line => line.Key == "vrrp_instance").Select(ReadVrrpInstance).ToList();
        foreach (var group in _lines.Where(static line => line.Key == "vrrp_sync_group"))
            MergeSyncGroup(group.MarkUsed(), routers);
        foreach (var script in _lines.Where(static line => line.Key == "vrrp_script"))
            _trackScripts.ReportProbeOptions(script);
        foreach (var section in _lines.Where(static line => line.Key == "global_defs")) ReportGlobalSettings(section);
        KeepalivedUnusedLines.Report(_lines, _notes);
        foreach (var router in routers.Where(static router => !HasResources(router)))
            Report(
                ImportNoteSeverity.Difference, router.Origin,
                $"{router.Origin.Text}: not imported; it has neither an address nor a notify script");
        return [.. routers.Where(HasResources)];
    }

    // An instance without an address is still imported if it has routes, or notify scripts that learn which node is the master.
    private static bool HasResources(VirtualRouter router) => router.ResourceCount > 0;

    // A sync group fails over as a unit. Each member is colocated with the previous one, and the first member gets the probes of all
    // members.
    private void MergeSyncGroup(KeepalivedLine group, List<VirtualRouter> routers)
    {
        var names = (group.ConsumeLastChild("group") ?? group).Children
            .Where(line => line.Children.Count == 0 && !line.Key.StartsWith("notify", StringComparison.Ordinal))
            .SelectMany(static line => line.MarkUsed().Words).ToList();
        foreach (var line in group.Children.Where(line => line.Key != "group" && !names.Contains(line.Key)))
            ReportUnsupportedKeyword(line);
        var all = names.Select(name => routers.Find(router => router.Name == name && _instancesInSyncGroups.Add(name)))
            .OfType<VirtualRouter>()
            .ToList();
        if (names.Except(all.Select(static router => router.Name)).ToList() is [_, ..] unmatchedNames)
            Report(ImportNoteSeverity.Decision, group.Origin, $"{group.Origin.Text}: not part of the group, "
                + $"because it is not a vrrp_instance or already belongs to an earlier group: {string.Join(", ", unmatchedNames)}");
        if (all.Count == 0)
            return;
        var members = all.Exists(HasResources) ? all.FindAll(HasResources) : all[..1];
        var insertIndex = routers.FindIndex(members.Contains);
        routers.RemoveAll(members.Contains);
        for (var index = 1; index < members.Count; index++)
            members[index] = members[index] with { ColocatedWith = members[index - 1].Name };
        var scripts = ReadTrackedScripts(group);
        var withoutCheck = members.FindIndex(static member => member is { Addresses.Count: > 0, HealthSettings.Count: 0 });
        if (_trackScripts.ChooseHealthCheck(scripts, hasAddress: withoutCheck >= 0) is [_, ..] health)
            members[withoutCheck] = members[withoutCheck] with { HealthSettings = health };
        members[0] = members[0] with
        {
            Probes = LimitProbes(
                group,
                ReadProbes(group, scripts, all.SelectMany(static router => router.Addresses))
                    .Concat(all.SelectMany(static router => router.Probes))),
        };
        members[^1] = members[^1] with { Hooks = [.. members[^1].Hooks, .. ReadHooks(group, "GROUP", 0)] };
        routers.InsertRange(insertIndex, members);
    }

    private List<string> LimitProbes(KeepalivedLine section, IEnumerable<string> probes)
    {
        var all = probes.Distinct().ToList();
        foreach (var probe in all.Skip(ConfigurationLimits.HealthCommandsMax))
            Report(
                ImportNoteSeverity.Decision, section.Origin,
                $"{probe}: not imported; a resource has at most {ConfigurationLimits.HealthCommandsMax} probes");
        return [.. all.Take(ConfigurationLimits.HealthCommandsMax)];
    }

    private VirtualRouter ReadVrrpInstance(KeepalivedLine instance)
    {
        var (interval, priority, isMaster) =
            (ReadNumber(instance.ConsumeLastChild("advert_int"), 1), ReadPriority(instance), IsMaster(instance));
        var (addresses, scripts) = (ReadAddresses(instance), ReadTrackedScripts(instance));
        var router = new VirtualRouter(
            instance.Value, instance.ConsumeLastChild("virtual_router_id")?.Value ?? instance.Value, instance.Origin)
        {
            Addresses = addresses,
            Priority = priority,
            PriorityText = string.Create(CultureInfo.InvariantCulture, $"priority {priority}"),
            StartsAsMaster = isMaster,
            // Keepalived ignores nopreempt and preempt_delay with state MASTER and for the address owner.
            Preempts = isMaster
                || instance.Children.FindLast(static line => line.Key is "nopreempt" or "preempt")?.MarkUsed().Key != "nopreempt",
            PreemptDelay = TimeSpan.FromSeconds(isMaster ? 0 : ReadNumber(instance.ConsumeLastChild("preempt_delay"), 0)),
            FailoverTimeout = TimeSpan.FromSeconds(
                (3 * interval) + ((PrioritySkewDivisor - Math.Clamp(priority, 1, 254)) / PrioritySkewDivisor * Math.Min(interval, 1))),
            SourceAddress = ParseAddress(
                instance.ConsumeLastChild("unicast_src_ip")?.Value ?? instance.ConsumeLastChild("mcast_src_ip")?.Value),
            PeerAddresses =
                [.. instance.ConsumeSectionEntries("unicast_peer").Select(static line => ParseAddress(line.Key)).OfType<IPAddress>()],
            Probes = LimitProbes(instance, ReadProbes(instance, scripts, addresses)),
            HealthSettings = _trackScripts.ChooseHealthCheck(scripts, hasAddress: addresses.Count > 0),
            Hooks = [.. ReadHooks(instance, "INSTANCE", priority)],
            Routes =
            [
                .. instance.ConsumeSectionEntries("virtual_routes").Select(line => KeepalivedRouteReader.Read(line, _notes))
                    .OfType<ImportedRoute>(),
            ],
        };
        var (wire, interfaceName) = (new KeepalivedWireReader(_lines, instance, _notes), GetInterfaceName(instance));
        if (interfaceName is not null && ImportRules.IsValidInterfaceName(interfaceName)) router = wire.AddMac(router, interfaceName);
        if (_coexists) router = wire.AddAdvertisement(router, interfaceName, interval);
        foreach (var line in instance.MarkUsed().Children.Where(static line => !line.IsUsed))
            ReportUnsupportedKeyword(line);
        return router;
    }

    // The state must be exactly MASTER. A missing state is derived from the priority, and a missing priority from the state.
    private static bool IsMaster(KeepalivedLine instance) =>
        instance.ConsumeLastChild("state") is { } state
            ? state.Value == "MASTER"
            : instance.ConsumeLastChild("priority")?.Value == AddressOwnerPriority.ToString(CultureInfo.InvariantCulture);

    private int ReadPriority(KeepalivedLine instance)
    {
        if (instance.ConsumeLastChild("priority") is not { } line)
            return instance.ConsumeLastChild("state")?.Value == "MASTER" ? AddressOwnerPriority : DefaultPriority;
        if (byte.TryParse(line.Value, NumberStyles.None, CultureInfo.InvariantCulture, out var priority) && priority > 0)
            return priority;
        Report(
            ImportNoteSeverity.Difference, line.Origin,
            $"{line.Origin.Text}: not a number from 1 to {AddressOwnerPriority}, so priority {DefaultPriority} is used, as in keepalived");
        return DefaultPriority;
    }

    // Some files append a prefix length.
    private static IPAddress? ParseAddress(string? text) => text is null ? null : ImportedAddressParser.Parse(text.Split('/')[0]);

    private List<ImportedVirtualIp> ReadAddresses(KeepalivedLine instance)
    {
        var advertised = instance.ConsumeSectionEntries("virtual_ipaddress");
        var lines = advertised.Concat(instance.ConsumeSectionEntries("virtual_ipaddress_excluded"));
        var interfaceName = GetInterfaceName(instance);
        // An address may be listed again with a label.
        return
        [
            .. lines.Select((line, index) => ReadAddress(line, interfaceName, isAdvertised: index < advertised.Count))
                .OfType<ImportedVirtualIp>()
                .DistinctBy(static address => address.Identity),
        ];
    }

    private string? GetInterfaceName(KeepalivedLine instance) =>
        (instance.ConsumeLastChild("interface")
            ?? _lines.Where(static line => line.Key == "global_defs")
                .Select(static line => line.ConsumeLastChild("default_interface"))
                .LastOrDefault(static line => line is not null))?.Value;

    // The format is: address/length brd ADDRESS dev INTERFACE label NAME. Without a prefix length, the address is a host address (/32 or
    // /128).
    private ImportedVirtualIp? ReadAddress(KeepalivedLine line, string? interfaceName, bool isAdvertised)
    {
        var parts = line.Key.Split('/');
        var (length, why) = ((byte)0, $"{line.Key} is not an IP address; use an address such as 10.0.0.100/24");
        var isWellFormed = parts.Length == 1
            || (parts.Length == 2 && byte.TryParse(parts[1], NumberStyles.None, CultureInfo.InvariantCulture, out length) && length > 0);
        var hostPrefixLength = ImportedAddressParser.Parse(parts[0])?.GetAddressBytes().Length * 8 ?? 0;
        var address = isWellFormed ? ImportRules.FormatVirtualIp(parts[0], length == 0 ? hostPrefixLength : length, out why) : null;
        var device = line.Words.SkipWhile(static word => word != "dev").Skip(1).FirstOrDefault() ?? interfaceName;
        if (isWellFormed && device is not null && length <= hostPrefixLength
            && ImportedAddressParser.ParseUnscoped(parts[0]) is { IsIPv6LinkLocal: true } linkLocal)
            address = $"{linkLocal}/{(length == 0 ? hostPrefixLength : length)}";
        if (line.Words.SkipWhile(static word => word != "label").Skip(1).FirstOrDefault() is { } label)
            Report(
                ImportNoteSeverity.Difference, line.Origin,
                $"{parts[0]}: the label {label} is not imported, so the virtual IP appears in ip address but not in ifconfig {label}");
        var options = line.Words.Where((word, index) => index > 0 && word is not ("dev" or "label")
            && line.Words[index - 1] is not ("dev" or "label")).ToList();
        if (options.Count > 0)
            Report(ImportNoteSeverity.Difference, line.Origin, $"{parts[0]}: options that are not imported: {string.Join(' ', options)}");
        if (address is not null && (device is null || ImportRules.IsValidInterfaceName(device)))
            return new ImportedVirtualIp(address, device, line.Origin) { IsAdvertised = isAdvertised };
        ReportError(line.Origin, address is null ? why : $"{device} is not a valid network interface name");
        return null;
    }

    // Parses only the leading digits, as keepalived does. Any trailing text is treated as a comment that lacks its comment character.
    private double ReadNumber(KeepalivedLine? line, double fallback)
    {
        if (line is null)
            return fallback;
        var digits = string.Concat(line.Value.TakeWhile(static letter => char.IsAsciiDigit(letter) || letter == '.'));
        if (double.TryParse(digits, NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out var number)
            && number <= int.MaxValue)
            return number;
        ReportError(line.Origin, $"{line.Origin.Text}: {line.Key} must be followed by a number");
        return fallback;
    }

    private void ReportUnsupportedKeyword(KeepalivedLine line)
    {
        if (KeepalivedKeywords.FindNote(line.Key) is var (kind, reason))
        {
            Report(kind, line.Origin, $"{line.Origin.Text}: {reason}");
            line.IsReported = true;
        }
    }

    // Each setting gets its own note, so that none hides behind one about the section. Those without one are listed as unused.
    private void ReportGlobalSettings(KeepalivedLine section)
    {
        if (section.MarkUsed().ConsumeLastChild("script_user") is { Value: not "root" } user)
            Report(ImportNoteSeverity.Difference, user.Origin, $"{user.Origin.Text}: scripts run as root");
        foreach (var line in section.Children.Where(static line => !line.IsUsed))
        {
            if (KeepalivedKeywords.FindGlobalNote(line.Key) is not var (kind, reason)) continue;
            Report(kind, line.Origin, $"{line.Origin.Text}: {reason}");
            line.IsReported = true;
        }
    }

    private void Report(ImportNoteSeverity kind, ImportSourceLine at, string text) => _notes.Add(ImportNote.At(at, kind, text));

    private void ReportError(ImportSourceLine at, string text) => Report(ImportNoteSeverity.Mistake, at, text);
}

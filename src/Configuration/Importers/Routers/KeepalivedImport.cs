using System.Globalization;
using System.Net;
using Membership.Import.Balancers;

namespace Membership.Import.Routers;

/// <summary>Extracts the virtual routers from a keepalived.conf and reports every line that it does not use.</summary>
internal sealed class KeepalivedImport
{
    private const string DefaultConfigPath = "/etc/keepalived/keepalived.conf";
    private const double PrioritySkewDivisor = 256;
    private const int AddressOwnerPriority = VirtualRouter.OwnerPriority;
    private const int DefaultPriority = 100;

    private readonly IReadOnlyList<KeepalivedLine> _lines;
    private readonly bool _coexists;
    private readonly List<ImportNote> _notes;
    private readonly KeepalivedCommandReader _commands;
    private readonly KeepalivedMacDevices _macDevices;
    private readonly KeepalivedHookReader _hooks;
    private readonly KeepalivedTrackReader _tracks;
    private readonly HashSet<string> _instancesInSyncGroups = new(StringComparer.Ordinal);

    private KeepalivedImport(IReadOnlyList<KeepalivedLine> lines, ImportOptions options, List<ImportNote> notes)
    {
        (_lines, _coexists, _notes) = (lines, options.Coexists, notes);
        _commands = new KeepalivedCommandReader(options.Machine, new KeepalivedAccountReader(lines, options, notes), notes);
        _macDevices = new KeepalivedMacDevices(lines);
        _hooks = new KeepalivedHookReader(_commands, _macDevices, notes);
        _tracks = new KeepalivedTrackReader(lines, _commands, _macDevices, notes);
    }

    /// <summary>Reads the virtual routers from one node's keepalived.conf.</summary>
    public static NodeVirtualRouters Run(string file, IReadOnlyList<KeepalivedLine> lines, ImportOptions options, List<ImportNote> notes)
    {
        var import = new KeepalivedImport(lines, options, notes);
        var services = new KeepalivedServiceReader(lines, notes, import.ReadNumber, import._commands).Read();
        var host = new NodeVirtualRouters(file, import.ReadRouters())
        {
            Services = services,
            StartupDelay = TimeSpan.FromSeconds(
                options.Coexists ? 0 : import.ReadNumber(KeepalivedGlobals.Consume(lines, "vrrp_startup_delay"), 0)),
            CandidateNames = GuessHostNames(file, lines, options.Machine),
            WhyNoRouters = ExplainNoRouters(lines),
        };
        KeepalivedUnusedLines.Report(lines, notes);
        return host;
    }

    private static string? ExplainNoRouters(IReadOnlyList<KeepalivedLine> lines) =>
        !lines.Any(static line => line.Key == "vrrp_instance") ? null
        : "no vrrp_instance has a virtual IP, a route or a notify script that can be imported"
          + ((KeepalivedGlobals.Find(lines, "vrrp_notify_fifo") ?? KeepalivedGlobals.Find(lines, "notify_fifo")) is null
              ? ""
              : ". The cluster writes no notify FIFO: give each instance a notify script that does the reader's work, and import again");

    // Guesses which node a file belongs to. The file at keepalived's default path belongs to this host, and router_id often contains the
    // host name.
    private static string[] GuessHostNames(string file, IReadOnlyList<KeepalivedLine> lines, LocalHostFacts machine) =>
        [
            .. new[]
            {
                Path.GetFullPath(file) == DefaultConfigPath ? machine.HostName : null,
                KeepalivedGlobals.Find(lines, "router_id")?.Value,
            }.OfType<string>(),
        ];

    private List<VirtualRouter> ReadRouters()
    {
        foreach (var section in _lines.Where(static line => line.Key == "global_defs")) section.MarkUsed(1);
        var instances = _lines.Where(static line => line.Key == "vrrp_instance").ToList();
        var routers = instances.ConvertAll(ReadVrrpInstance);
        foreach (var group in _lines.Where(static line => line.Key == "vrrp_sync_group")) MergeSyncGroup(group.MarkUsed(), routers);
        foreach (var router in routers.Where(static router => !HasResources(router)))
        {
            var instance = instances.First(line => ReferenceEquals(line.Origin, router.Origin));
            _notes.Add(instance.Skip(ImportNoteSeverity.Difference, "it has neither an address nor a notify script"));
            instance.ReleaseDescendants();
        }
        return routers.FindAll(HasResources);
    }

    // An instance without an address is still imported if it has routes, or notify scripts that learn which node is the master.
    private static bool HasResources(VirtualRouter router) => router.Addresses.Count + router.Routes.Count + router.Hooks.Count > 0;

    // A sync group fails over as a unit. Each member is colocated with the first, which gets the probes of all members.
    private void MergeSyncGroup(KeepalivedLine group, List<VirtualRouter> routers)
    {
        var all = FindMembers(group, routers);
        if (all.Count == 0) return;
        var members = all.Exists(HasResources) ? all.FindAll(HasResources) : all[..1];
        var insertIndex = routers.FindIndex(members.Contains);
        routers.RemoveAll(members.Contains);
        for (var index = 1; index < members.Count; index++)
            members[index] = members[index] with { ColocatedWith = members[0].Name, Probes = [] };

        var probes = all.SelectMany(static router => router.Probes).ToList();
        if (group.ConsumeLastChild("sync_group_tracking_weight", "global_tracking") is null && all.Count > 1)
        {
            _notes.AddRange(probes.Where(static probe => probe.Weight != 0).Select(static probe =>
                TrackWeightEvaluator.DescribeOmission(probe, "keepalived ignores the weights of an instance in a sync group")));
            probes.RemoveAll(static probe => probe.Weight != 0);
        }
        members[0] = members[0] with
        {
            Probes = [.. _tracks.ReadProbes(group, [.. all.SelectMany(static router => router.Addresses)]), .. probes],
        };
        members[^1] = members[^1] with { Hooks = [.. members[^1].Hooks, .. _hooks.Read(group, "GROUP", 0)] };
        routers.InsertRange(insertIndex, members);
    }

    // Old files list the members without a section "group".
    private List<VirtualRouter> FindMembers(KeepalivedLine group, List<VirtualRouter> routers)
    {
        var entries = group.FindLastChild("group") is null
            ? group.Children.FindAll(line => routers.Exists(router => router.Name == line.Key))
            : group.OpenSections("group");
        var names = entries.SelectMany(static line => line.MarkAllUsed().Words).ToList();
        var members = names.Select(name => routers.Find(router => router.Name == name && _instancesInSyncGroups.Add(name)))
            .OfType<VirtualRouter>()
            .ToList();
        if (names.Except(members.Select(static router => router.Name)).ToList() is [_, ..] unmatchedNames)
            Report(ImportNoteSeverity.Decision, group.Origin, $"{group.Origin.Text}: not part of the group, "
                + $"because it is not a vrrp_instance or already belongs to an earlier group: {string.Join(", ", unmatchedNames)}");
        return members;
    }

    private VirtualRouter ReadVrrpInstance(KeepalivedLine instance)
    {
        var (interval, priority, isMaster) =
            (ReadNumber(instance.ConsumeLastChild("advert_int"), 1), ReadPriority(instance), IsMaster(instance));
        var addresses = ReadAddresses(instance);
        var router = new VirtualRouter(
            instance.MarkUsed().Value, instance.FindLastChild("virtual_router_id")?.Value ?? instance.Value, instance.Origin)
        {
            Addresses = addresses,
            Priority = priority,
            PriorityText = string.Create(CultureInfo.InvariantCulture, $"priority {priority}"),
            StartsAsMaster = isMaster,
            // keepalived ignores nopreempt for the address owner, and both it and preempt_delay with state MASTER.
            Preempts = isMaster || priority == AddressOwnerPriority
                || instance.FindLastChild("nopreempt", "preempt")?.MarkUsed(1).Key != "nopreempt",
            PreemptDelay = TimeSpan.FromSeconds(isMaster ? 0 : ReadNumber(instance.ConsumeLastChild("preempt_delay"), 0)),
            AdvertisementInterval = TimeSpan.FromSeconds(interval),
            FailoverTimeout = TimeSpan.FromSeconds(
                (3 * interval) + ((PrioritySkewDivisor - Math.Clamp(priority, 1, 254)) / PrioritySkewDivisor * Math.Min(interval, 1))),
            SourceAddress = ReadPeer(instance.FindLastChild("unicast_src_ip") ?? instance.FindLastChild("mcast_src_ip"), 1),
            PeerAddresses =
            [
                .. instance.Children.Where(static line => line.Key == "unicast_peer")
                    .SelectMany(section => (_coexists ? section.MarkUsed(1) : section).Children)
                    .Select(line => ReadPeer(line, 0)).OfType<IPAddress>(),
            ],
            Probes = _tracks.ReadProbes(instance, addresses),
            Hooks = _hooks.Read(instance, "INSTANCE", priority),
            Routes =
            [
                .. instance.OpenSections("virtual_routes").Select(line => KeepalivedRouteReader.Read(line, _macDevices, _notes))
                    .OfType<ImportedRoute>(),
            ],
        };
        if (addresses.Count > 0 && instance.FindLastChild("unicast_peer") is { } peers)
            Report(
                ImportNoteSeverity.Information, peers.Origin,
                "unicast_peer: if this network answers ARP for every address, as a cloud may, give each virtual IP conflict_check: false; "
                + "see docs/recipes/cloud-addresses.md");
        var wire = new KeepalivedWireReader(_lines, instance, _macDevices, _notes);
        var interfaceName = KeepalivedGlobals.ReadInterfaceName(_lines, instance);
        if (interfaceName is not null && ImportRules.IsValidInterfaceName(interfaceName)) router = wire.AddMac(router, interfaceName);
        router = router with { Addresses = [.. router.Addresses.Select(ReplaceMacDevice)] };
        return _coexists ? wire.AddAdvertisement(router, interfaceName, interval) : router;
    }

    // The address is on the macvlan device of another instance.
    private ImportedVirtualIp ReplaceMacDevice(ImportedVirtualIp address)
    {
        if (_macDevices.FindParent(address.Interface) is not { } parent || !ImportRules.IsValidInterfaceName(parent)) return address;
        Report(
            ImportNoteSeverity.Difference, address.Origin,
            $"{address.WithoutPrefixLength}: keepalived's device {address.Interface} no longer exists, so the address is on {parent}");
        return address with { Interface = parent };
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

    // Some files append a prefix length. Without --coexist the address only identifies a node, so its line remains unused.
    private IPAddress? ReadPeer(KeepalivedLine? line, int wordIndex)
    {
        if (line?.Words.ElementAtOrDefault(wordIndex) is not { } text || ImportedAddressParser.Parse(text.Split('/')[0]) is not { } address)
            return null;
        if (_coexists) line.MarkUsed(wordIndex + 1);
        return address;
    }

    private List<ImportedVirtualIp> ReadAddresses(KeepalivedLine instance)
    {
        var advertised = instance.OpenSections("virtual_ipaddress");
        var lines = advertised.Concat(instance.OpenSections("virtual_ipaddress_excluded"));
        var interfaceName = KeepalivedGlobals.ReadInterfaceName(_lines, instance);
        // An address may be listed again with a label.
        return
        [
            .. lines.Select((line, index) => ReadAddress(line.MarkAllUsed(), interfaceName, isAdvertised: index < advertised.Count))
                .OfType<ImportedVirtualIp>()
                .GroupBy(static address => address.Identity)
                .Select(static same => same.First() with { Label = same.FirstOrDefault(static each => each.Label is not null)?.Label }),
        ];
    }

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
        var label = ImportRules.CheckLabel(
            line.Words.SkipWhile(static word => word != "label").Skip(1).FirstOrDefault(), parts[0], line.Origin, _notes);
        var options = line.Words.Where((word, index) => index > 0 && word is not ("dev" or "label")
            && line.Words[index - 1] is not ("dev" or "label")).ToList();
        if (options.Count > 0)
            Report(ImportNoteSeverity.Difference, line.Origin, $"{parts[0]}: options that are not imported: {string.Join(' ', options)}");
        if (address is not null && (device is null || ImportRules.IsValidInterfaceName(device)))
            return new ImportedVirtualIp(address, device, line.Origin) { IsAdvertised = isAdvertised, Label = label };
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

    private void Report(ImportNoteSeverity kind, ImportSourceLine at, string text) => _notes.Add(ImportNote.At(at, kind, text));

    private void ReportError(ImportSourceLine at, string text) => Report(ImportNoteSeverity.Mistake, at, text);
}

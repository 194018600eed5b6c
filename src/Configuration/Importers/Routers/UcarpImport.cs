using System.Globalization;

namespace Membership.Import.Routers;

/// <summary>Translates a node's ucarp instances to virtual routers.</summary>
internal static class UcarpImport
{
    private const double SkewPerSecond = 256;
    private const string InterfacesFile = "/etc/network/interfaces";
    private const string WireOptions = "vhid pass passfile mcast nomcast";

    /// <summary>The default up scripts of Linux distributions, used when the imported file specifies none.</summary>
    private static readonly string[] DefaultUpScripts = ["/usr/share/ucarp/vip-up", "/usr/libexec/ucarp/vip-up"];

    /// <summary>The ucarp options that are not imported, each with an explanation for the operator.</summary>
    private static readonly (string Options, ImportNoteSeverity Kind, string Reason)[] Untranslated =
    [
        (WireOptions, ImportNoteSeverity.Information,
            "nodes authenticate each other with the cluster key and communicate by unicast"),
        ("debug daemonize facility", ImportNoteSeverity.Information,
            "membershipd logs to the journal, and the service manager starts the daemon"),
        ("neutral", ImportNoteSeverity.Information, "no script is run when a node starts as the standby"),
        ("ignoreifstate", ImportNoteSeverity.Difference,
            "a virtual IP whose interface has no carrier counts as failed and moves to the other node"),
        ("help", ImportNoteSeverity.Information, "this option only makes ucarp print its usage and exit"),
    ];

    /// <summary>
    /// Creates one virtual router per ucarp instance. A repeated address is attributed to the next node, because an operator's notes may
    /// list the commands of all nodes in one file.
    /// </summary>
    public static IReadOnlyList<NodeVirtualRouters> Run(
        string file, IReadOnlyList<UcarpSettings> instances, List<ImportNote> notes, ImportOptions options)
    {
        var machines = new List<List<VirtualRouter>> { new() };
        var lacksAddress = instances.ToLookup(settings => settings["addr"] is null && instances.Count > 1);
        notes.AddRange(lacksAddress[true].Select(static instance =>
            ImportNote.Omit(instance.Origin, instance.Origin.Text, "it has no address")));
        foreach (var router in lacksAddress[false].Select(settings => Translate(settings, notes, options.Machine, options.Coexists))
            .OfType<VirtualRouter>())
        {
            if (machines.Find(each => !each.Exists(other => other.Name == router.Name)) is not { } hostRouters)
                machines.Add(hostRouters = []);
            hostRouters.Add(router);
        }
        return [.. machines.Select(each => new NodeVirtualRouters(file, each))];
    }

    private static VirtualRouter? Translate(UcarpSettings settings, List<ImportNote> notes, LocalHostFacts machine, bool coexists)
    {
        var (origin, notesBefore) = (settings.Origin, notes.Count);
        void Report(ImportNoteSeverity kind, string text) => notes.Add(ImportNote.At(origin, kind, text));
        double ReadNumber(string option, double fallback)
        {
            if (settings[option] is not { } text)
                return fallback;
            if (byte.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number))
                return number;
            Report(ImportNoteSeverity.Mistake, $"--{option} is {text}, but must be a number from 0 to 255");
            return fallback;
        }

        foreach (var (option, value) in settings.Options)
            if (option != "pass" && value.Contains('$', StringComparison.Ordinal))
                Report(
                    ImportNoteSeverity.Mistake,
                    $"--{option} is {value}, which needs shell expansion; pass the command line shown by ps -C ucarp -o args= after mbr "
                    + $"config import --");
        foreach (var argument in settings.UnrecognizedArguments)
            Report(
                argument.StartsWith('-') ? ImportNoteSeverity.Mistake : ImportNoteSeverity.Decision,
                argument.StartsWith('-')
                    ? $"{argument} is not a ucarp option; correct or delete it"
                    : $"{argument}: ignored by ucarp and by the import; options begin with -");
        if (settings.UnknownVariables.Count > 0)
            Report(ImportNoteSeverity.Difference,
                $"{string.Join(", ", settings.UnknownVariables)}: not imported; no corresponding ucarp option is known");
        if (notes.Skip(notesBefore).Any(static note => note.IsError))
            return null;
        var interfaceName = settings["interface"]?.Split(':')[0];
        if (ImportRules.FormatVirtualIp(settings["addr"] ?? "", 0, out var why) is not { } address)
        {
            Report(ImportNoteSeverity.Mistake, $"--addr is {settings["addr"] ?? "missing"}, which cannot be used as a virtual IP: {why}");
            return null;
        }
        if (interfaceName is not null && !ImportRules.IsValidInterfaceName(interfaceName))
            Report(ImportNoteSeverity.Mistake, $"--interface is {interfaceName}, which is not a valid network interface name");
        var (skew, interval) = (ReadNumber("advskew", 0), ReadNumber("advbase", 1));
        var addresses = DetermineAddresses(settings, address, interfaceName, machine, Report)
            .Select(each => WithLiveConfiguration(each, machine))
            .ToList();
        if (settings["downscript"] is { } down)
            Report(
                ImportNoteSeverity.Difference,
                $"{down}: it no longer runs, because the cluster removes the virtual IP itself. If the script does more than that, "
                + "keep it as the stopped command of a resource of type: hook");
        if (settings["shutdown"] is null)
            Report(
                ImportNoteSeverity.Decision,
                $"without --shutdown, ucarp leaves the virtual IP configured when it exits, so no other node can take it over; "
                + $"after you stop ucarp, run this on the node that held the address: "
                + $"{string.Join(" ", BuildDownCommand(settings, addresses[0]))}");
        foreach (var (options, kind, reason) in Untranslated.Where(each => !coexists || each.Options != WireOptions))
            if (options.Split(' ').Where(option => settings[option] is not null).Select(static option => $"--{option}").ToList()
                is { Count: > 0 } givenOptions)
                Report(kind, $"{string.Join(", ", givenOptions)}: {reason}");
        var preempts = settings["preempt"] is not null;
        var router = new VirtualRouter(address, settings["vhid"] ?? address, origin)
        {
            Addresses = addresses,
            Priority = -(int)skew,
            StartsAsMaster = preempts ? true : null,
            Preempts = preempts,
            AdvertisementInterval = TimeSpan.FromSeconds(interval),
            FailoverTimeout = TimeSpan.FromSeconds((ReadNumber("deadratio", 3) * interval) + (skew / SkewPerSecond)),
            SourceAddress = settings["srcip"] is { } source ? ImportedAddressParser.Parse(source) : null,
        };
        return coexists ? AddAdvertisement(router, settings, interval + (skew / SkewPerSecond), machine, notes) : router;
    }

    private static VirtualRouter AddAdvertisement(
        VirtualRouter router, UcarpSettings settings, double seconds, LocalHostFacts machine, List<ImportNote> notes)
    {
        var password = settings["passfile"] is { } file ? machine.ReadText(file)?.Split('\n')[0] : settings["pass"];
        (bool IsUnmet, string Need)[] requirements =
        [
            (router.WireId is null, "a --vhid from 1 to 255"),
            (password is null or "" or ['$', ..], "the password itself in --pass, or a readable --passfile"),
            (router.Addresses[0].WithoutPrefixLength != router.Name || router.Addresses[0].IsIpv6,
                "an IPv4 address in --addr that the up script configures, because the advertisements are signed with it"),
            (settings["nomcast"] is not null || settings["mcast"] is not (null or "224.0.0.18"), "the standard multicast group"),
            (seconds < 0.125, "an --advbase of at least 1, or an --advskew of at least 32"),
        ];
        notes.AddRange(requirements.Where(static each => each.IsUnmet)
            .Select(each => ImportNote.At(router.Origin, ImportNoteSeverity.Mistake, $"--coexist needs {each.Need}")));
        var interval = TimeSpan.FromSeconds(Math.Min(seconds, 1));
        return router with { Advertisement = new ImportedAdvertisement(IsCarp: true, interval, [], password) };
    }

    /// <summary>
    /// Determines the addresses that the active node really configures. ucarp sets no address itself; its up script does.
    /// </summary>
    private static IReadOnlyList<ImportedVirtualIp> DetermineAddresses(
        UcarpSettings settings, string address, string? interfaceName, LocalHostFacts machine, Action<ImportNoteSeverity, string> report)
    {
        var fromOption = new ImportedVirtualIp(address, interfaceName, settings.Origin);
        var path = settings["upscript"] ?? Array.Find(DefaultUpScripts, path => machine.ReadText(path) is not null);
        var text = path is null ? null : machine.ReadText(path);
        if (path is null && FindAliasStanza(settings, address, interfaceName) is { } alias)
            text = $"ifup {alias}";   // Debian's default up script runs this command.
        if (text is null)
        {
            if (path is not null)
                report(
                    ImportNoteSeverity.Decision,
                    $"{path}: the cluster configures the virtual IP itself. If the script does more than ip addr add, "
                    + $"keep it as a resource: {FormatHookResource(settings, address)}");
            return [fromOption];
        }
        IReadOnlyDictionary<string, string>? stanzas = settings.InterfaceAddresses.Count > 0 ? settings.InterfaceAddresses : null;
        var script = UcarpUpScriptAnalysis.Read(text, [interfaceName ?? "", address, settings["xparam"] ?? ""], settings.Origin, name =>
            (stanzas ??= UcarpFile.ParseInterfaceAddresses((machine.ReadText(InterfacesFile) ?? "").Split('\n'))).GetValueOrDefault(name),
            machine.ReadText);
        if (script.HasUnknownAddress)
            report(
                ImportNoteSeverity.Decision,
                $"{path}: the script configures an address from variables whose values are unknown; "
                + "check the imported address, its prefix length and its interface");
        if (script.HasOtherCommands)
            report(
                ImportNoteSeverity.Decision,
                $"{path}: the script does more than configure addresses. Keep its other commands as a resource: "
                + $"{FormatHookResource(settings, address)}");
        if (script.Addresses.Count == 0)
            return [fromOption];
        if (!script.Addresses.Any(each => each.WithoutPrefixLength == address))
            report(
                ImportNoteSeverity.Decision,
                $"--addr is {address}, but {path ?? InterfacesFile} sets "
                + $"{string.Join(" and ", script.Addresses.Select(static each => each.Text))}, which clients have been using; "
                + $"that is imported instead");
        return
        [
            .. script.Addresses.OrderByDescending(each => each.WithoutPrefixLength == address)
                .DistinctBy(static each => each.WithoutPrefixLength),
        ];
    }

    /// <summary>
    /// If this host currently holds the virtual IP, uses its actual prefix length and interface instead of those in the files.
    /// </summary>
    private static ImportedVirtualIp WithLiveConfiguration(ImportedVirtualIp address, LocalHostFacts machine) =>
        machine.Addresses.FirstOrDefault(own => own.Address.ToString() == address.WithoutPrefixLength) is { PrefixLength: > 0 } own
            ? address with
            {
                Text = string.Create(CultureInfo.InvariantCulture, $"{address.WithoutPrefixLength}/{own.PrefixLength}"),
                Interface = own.Interface,
            }
            : address;

    /// <summary>
    /// Finds the alias stanza (such as <c>eth0:ucarp</c>) for an instance in /etc/network/interfaces, preferring one with the instance's
    /// address.
    /// </summary>
    private static string? FindAliasStanza(UcarpSettings settings, string address, string? interfaceName)
    {
        var usual = $"{interfaceName}:ucarp";
        return settings.InterfaceAddresses.FirstOrDefault(
            each => each.Key.StartsWith(usual, StringComparison.Ordinal) && each.Value.Split('/')[0] == address).Key
            ?? (settings.InterfaceAddresses.ContainsKey(usual) ? usual : null);
    }

    private static IEnumerable<string> BuildDownCommand(UcarpSettings settings, ImportedVirtualIp address) =>
        settings["downscript"] is { } script
            ? new[] { script, settings["interface"] ?? "eth0", address.WithoutPrefixLength, settings["xparam"] }.OfType<string>()
            : ["ip", "address", "delete", address.Text, "dev", address.Interface ?? "eth0"];

    // ucarp passes the interface, the address and the --xparam value to its scripts.
    private static string FormatHookResource(UcarpSettings settings, string address)
    {
        string FormatHookCommand(string option) =>
            settings[option] is { } script
                ? $", {(option == "upscript" ? "started" : "stopped")}: "
                  + $"[{string.Join(", ", new[] { script, settings["interface"] ?? "eth0", address, settings["xparam"] }.OfType<string>().Select(ImportedConfiguration.Quote))}]"
                : "";
        return $"- {{ name: notify, type: hook{FormatHookCommand("upscript")}{FormatHookCommand("downscript")}, with: {address} }}";
    }
}

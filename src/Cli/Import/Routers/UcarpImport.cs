using System.Globalization;

namespace Membership.Cli.Import.Routers;

/// <summary>Translates a node's ucarp instances to virtual routers.</summary>
internal static class UcarpImport
{
    private const double SkewPerSecond = 256;
    private const string Interfaces = "/etc/network/interfaces";

    /// <summary>The default up scripts of Linux distributions, used when the imported file specifies none.</summary>
    private static readonly string[] UsualScripts = ["/usr/share/ucarp/vip-up", "/usr/libexec/ucarp/vip-up"];

    /// <summary>The ucarp options that are not imported, each with an explanation for the operator.</summary>
    private static readonly (string Options, NoteKind Kind, string Reason)[] Untranslated =
    [
        ("vhid pass passfile mcast nomcast", NoteKind.Information, "nodes authenticate each other with the cluster key and communicate by unicast"),
        ("debug daemonize facility", NoteKind.Information, "membershipd logs to the journal, and the service manager starts the daemon"),
        ("neutral", NoteKind.Information, "no script is run when a node starts as the standby"),
        ("ignoreifstate", NoteKind.Difference, "a virtual IP whose interface has no carrier counts as failed and moves to the other node"),
        ("help", NoteKind.Information, "this option only makes ucarp print its usage and exit"),
    ];

    /// <summary>Creates one virtual router per ucarp instance. A repeated address is attributed to the next node, because an operator's notes may list the commands of all nodes in one file.</summary>
    public static IReadOnlyList<RouterMachine> Run(string file, IReadOnlyList<UcarpSettings> all, List<ImportNote> notes, ThisMachine? machine = null)
    {
        var machines = new List<List<VirtualRouter>> { new() };
        var isIdle = all.ToLookup(settings => settings["addr"] is null && all.Count > 1);
        notes.AddRange(isIdle[true].Select(static idle =>
            ImportNote.At(idle.Origin, NoteKind.Decision, $"{idle.Origin.Text}: not imported, because it has no address")));
        foreach (var router in isIdle[false].Select(settings => Translate(settings, notes, machine ?? ThisMachine.Unknown))
            .OfType<VirtualRouter>())
        {
            if (machines.Find(each => !each.Exists(other => other.Name == router.Name)) is not { } free)
                machines.Add(free = []);
            free.Add(router);
        }
        return [.. machines.Select(each => new RouterMachine(file, each))];
    }

    private static VirtualRouter? Translate(UcarpSettings settings, List<ImportNote> notes, ThisMachine machine)
    {
        var (origin, before) = (settings.Origin, notes.Count);
        void Tell(NoteKind kind, string text) => notes.Add(ImportNote.At(origin, kind, text));
        double Number(string option, double fallback)
        {
            if (settings[option] is not { } text)
                return fallback;
            if (byte.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number))
                return number;
            Tell(NoteKind.Mistake, $"--{option} is {text}, but must be a number from 0 to 255");
            return fallback;
        }

        foreach (var (option, value) in settings.Options)
            if (option != "pass" && value.Contains('$', StringComparison.Ordinal))
                Tell(NoteKind.Mistake, $"--{option} is {value}, which needs shell expansion; pass the command line shown by ps -C ucarp -o args= after mbr config import --");
        foreach (var stray in settings.Strays)
            Tell(stray.StartsWith('-') ? NoteKind.Mistake : NoteKind.Decision, stray.StartsWith('-') ? $"{stray} is not a ucarp option; correct or delete it" : $"{stray}: ignored by ucarp and by the import; options begin with -");
        if (settings.UnknownVariables.Count > 0)
            Tell(NoteKind.Difference,
                $"{string.Join(", ", settings.UnknownVariables)}: not imported; no corresponding ucarp option is known");
        if (notes.Skip(before).Any(static note => note.IsMistake))
            return null;
        var card = settings["interface"]?.Split(':')[0];
        if (ImportRules.ServiceAddress(settings["addr"] ?? "", 0, out var why) is not { } address)
        {
            Tell(NoteKind.Mistake, $"--addr is {settings["addr"] ?? "missing"}, which cannot be used as a virtual IP: {why}");
            return null;
        }
        if (card is not null && !ImportRules.IsInterface(card))
            Tell(NoteKind.Mistake, $"--interface is {card}, which is not a valid network interface name");
        var (skew, interval) = (Number("advskew", 0), Number("advbase", 1));
        var addresses = Addresses(settings, address, card, machine, Tell).Select(each => AsServed(each, machine)).ToList();
        if (settings["shutdown"] is null)
            Tell(NoteKind.Decision, $"without --shutdown, ucarp leaves the virtual IP configured when it exits, so no other node can take it over; after you stop ucarp, run this on the node that held the address: {string.Join(" ", Down(settings, addresses[0]))}");
        foreach (var (options, kind, reason) in Untranslated)
            if (options.Split(' ').Where(option => settings[option] is not null).Select(static option => $"--{option}").ToList() is { Count: > 0 } said)
                Tell(kind, $"{string.Join(", ", said)}: {reason}");
        var preempts = settings["preempt"] is not null;
        return new VirtualRouter(address, settings["vhid"] ?? address, origin)
        {
            Addresses = addresses,
            Rank = -(int)skew,
            IsFirst = preempts ? true : null,
            Preempts = preempts,
            Silence = TimeSpan.FromSeconds((Number("deadratio", 3) * interval) + (skew / SkewPerSecond)),
            Source = settings["srcip"] is { } source ? ForeignAddress.Parse(source) : null,
        };
    }

    /// <summary>Determines the addresses that the active node really configures. ucarp sets no address itself; its up script does.</summary>
    private static IReadOnlyList<ServiceAddress> Addresses(UcarpSettings settings, string address, string? card, ThisMachine machine, Action<NoteKind, string> tell)
    {
        var named = new ServiceAddress(address, card, settings.Origin);
        var path = settings["upscript"] ?? Array.Find(UsualScripts, path => machine.ReadText(path) is not null);
        var text = path is null ? null : machine.ReadText(path);
        if (path is null && Alias(settings, address, card) is { } alias)
            text = $"ifup {alias}";   // Debian's default up script runs this command.
        if (text is null)
        {
            if (path is not null)
                tell(NoteKind.Decision, $"{path}: the cluster configures the virtual IP itself. If the script does more than ip addr add, keep it as a resource: {Hook(settings, address)}");
            return [named];
        }
        IReadOnlyDictionary<string, string>? stanzas = settings.Stanzas.Count > 0 ? settings.Stanzas : null;
        var script = UcarpScript.Read(text, [card ?? "", address, settings["xparam"] ?? ""], settings.Origin, name => (stanzas ??= UcarpFile.Addresses((machine.ReadText(Interfaces) ?? "").Split('\n'))).GetValueOrDefault(name));
        if (script.DoesMore)
            tell(NoteKind.Decision, $"{path}: the script does more than configure addresses. Keep its other commands as a resource: {Hook(settings, address)}");
        if (script.Addresses.Count == 0)
            return [named];
        if (!script.Addresses.Any(each => each.Plain == address))
            tell(NoteKind.Decision, $"--addr is {address}, but {path ?? Interfaces} sets {string.Join(" and ", script.Addresses.Select(static each => each.Text))}, which clients have been using; that is imported instead");
        return [.. script.Addresses.OrderByDescending(each => each.Plain == address).DistinctBy(static each => each.Plain)];
    }

    /// <summary>If this host currently holds the virtual IP, uses its actual prefix length and interface instead of those in the files.</summary>
    private static ServiceAddress AsServed(ServiceAddress address, ThisMachine machine) => machine.Addresses.FirstOrDefault(own => own.Address.ToString() == address.Plain) is { PrefixLength: > 0 } own
        ? address with { Text = string.Create(CultureInfo.InvariantCulture, $"{address.Plain}/{own.PrefixLength}"), Interface = own.Interface }
        : address;

    /// <summary>Finds the alias stanza (such as <c>eth0:ucarp</c>) for an instance in /etc/network/interfaces, preferring one with the instance's address.</summary>
    private static string? Alias(UcarpSettings settings, string address, string? card)
    {
        var usual = $"{card}:ucarp";
        return settings.Stanzas.FirstOrDefault(each => each.Key.StartsWith(usual, StringComparison.Ordinal) && each.Value.Split('/')[0] == address).Key ?? (settings.Stanzas.ContainsKey(usual) ? usual : null);
    }

    private static IEnumerable<string> Down(UcarpSettings settings, ServiceAddress address) => settings["downscript"] is { } script
        ? new[] { script, settings["interface"] ?? "eth0", address.Plain, settings["xparam"] }.OfType<string>()
        : ["ip", "address", "delete", address.Text, "dev", address.Interface ?? "eth0"];

    // ucarp passes the interface, the address and the --xparam value to its scripts.
    private static string Hook(UcarpSettings settings, string address)
    {
        string Command(string option) => settings[option] is { } script ? $", {(option == "upscript" ? "started" : "stopped")}: [{string.Join(", ", new[] { script, settings["interface"] ?? "eth0", address, settings["xparam"] }.OfType<string>().Select(ImportedConfiguration.Quote))}]" : "";
        return $"- {{ name: notify, type: hook{Command("upscript")}{Command("downscript")}, with: {address} }}";
    }
}

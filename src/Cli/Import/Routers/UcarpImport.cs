using System.Globalization;

namespace Membership.Cli.Import.Routers;

/// <summary>What the ucarp of a machine serves.</summary>
internal static class UcarpImport
{
    private const double SkewPerSecond = 256;
    private const string Interfaces = "/etc/network/interfaces";

    /// <summary>The up scripts of distributions, for files that name none.</summary>
    private static readonly string[] UsualScripts = ["/usr/share/ucarp/vip-up", "/usr/libexec/ucarp/vip-up"];

    /// <summary>Options of which nothing is made, with what the operator should know.</summary>
    private static readonly (string Options, NoteKind Kind, string Reason)[] Untranslated =
    [
        ("vhid pass passfile mcast nomcast", NoteKind.Information, "nodes know each other by their key, and speak with each other alone"),
        ("debug daemonize facility", NoteKind.Information, "the log goes to the journal, and the service manager starts the daemon"),
        ("neutral", NoteKind.Information, "nothing is called at the start of a machine that stands by"),
        ("ignoreifstate", NoteKind.Difference, "an address whose interface has no cable counts as failed, and goes to the other machine"),
        ("help", NoteKind.Information, "with it ucarp prints its options and ends"),
    ];

    /// <summary>One virtual router for each ucarp. The same address again is that of the next machine, as in notes that have the commands of all.</summary>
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
            Tell(NoteKind.Mistake, $"--{option} is {text}, not a number from 0 to 255");
            return fallback;
        }

        foreach (var (option, value) in settings.Options)
            if (option != "pass" && value.Contains('$', StringComparison.Ordinal))
                Tell(NoteKind.Mistake, $"--{option} is {value}, which only the shell knows; type the line as ps -C ucarp -o args= shows it, behind mbr config import --");
        foreach (var stray in settings.Strays)
            Tell(stray.StartsWith('-') ? NoteKind.Mistake : NoteKind.Decision, stray.StartsWith('-') ? $"{stray} is no option of ucarp; delete it, or correct the word" : $"{stray}: ucarp does not read it, nor does the import; an option begins with -");
        if (settings.UnknownVariables.Count > 0)
            Tell(NoteKind.Difference,
                $"{string.Join(", ", settings.UnknownVariables)}: not imported; the import knows no option of ucarp for it");
        if (notes.Skip(before).Any(static note => note.IsMistake))
            return null;
        var card = settings["interface"]?.Split(':')[0];
        if (ImportRules.ServiceAddress(settings["addr"] ?? "", 0, out var why) is not { } address)
        {
            Tell(NoteKind.Mistake, $"--addr is {settings["addr"] ?? "missing"}, not an address that moves: {why}");
            return null;
        }
        if (card is not null && !ImportRules.IsInterface(card))
            Tell(NoteKind.Mistake, $"--interface is {card}, not the name of a network interface");
        var (skew, interval) = (Number("advskew", 0), Number("advbase", 1));
        var addresses = Addresses(settings, address, card, machine, Tell).Select(each => AsServed(each, machine)).ToList();
        if (settings["shutdown"] is null)
            Tell(NoteKind.Decision, $"without --shutdown ucarp leaves its address on the machine when it ends, and no other machine gets it then; after you stopped ucarp type where it was: {string.Join(" ", Down(settings, addresses[0]))}");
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

    /// <summary>What the machine that serves really has: ucarp sets nothing by itself, its up script does.</summary>
    private static IReadOnlyList<ServiceAddress> Addresses(UcarpSettings settings, string address, string? card, ThisMachine machine, Action<NoteKind, string> tell)
    {
        var named = new ServiceAddress(address, card, settings.Origin);
        var path = settings["upscript"] ?? Array.Find(UsualScripts, path => machine.ReadText(path) is not null);
        var text = path is null ? null : machine.ReadText(path);
        if (path is null && Alias(settings, address, card) is { } alias)
            text = $"ifup {alias}";   // as Debian's script does
        if (text is null)
        {
            if (path is not null)
                tell(NoteKind.Decision, $"{path}: the cluster sets the address by itself. If the script does more than ip addr add, keep it as a resource: {Hook(settings, address)}");
            return [named];
        }
        IReadOnlyDictionary<string, string>? stanzas = settings.Stanzas.Count > 0 ? settings.Stanzas : null;
        var script = UcarpScript.Read(text, [card ?? "", address, settings["xparam"] ?? ""], settings.Origin, name => (stanzas ??= UcarpFile.Addresses((machine.ReadText(Interfaces) ?? "").Split('\n'))).GetValueOrDefault(name));
        if (script.DoesMore)
            tell(NoteKind.Decision, $"{path}: it does more than to set addresses. Keep the rest of it as a resource: {Hook(settings, address)}");
        if (script.Addresses.Count == 0)
            return [named];
        if (!script.Addresses.Any(each => each.Plain == address))
            tell(NoteKind.Decision, $"--addr is {address}, but {path ?? Interfaces} sets {string.Join(" and ", script.Addresses.Select(static each => each.Text))}, which clients have reached so far; that is taken over");
        return [.. script.Addresses.OrderByDescending(each => each.Plain == address).DistinctBy(static each => each.Plain)];
    }

    /// <summary>While this machine serves an address it knows best where it lies.</summary>
    private static ServiceAddress AsServed(ServiceAddress address, ThisMachine machine) => machine.Addresses.FirstOrDefault(own => own.Address.ToString() == address.Plain) is { PrefixLength: > 0 } own
        ? address with { Text = string.Create(CultureInfo.InvariantCulture, $"{address.Plain}/{own.PrefixLength}"), Interface = own.Interface }
        : address;

    /// <summary>The stanza that belongs to a ucarp in /etc/network/interfaces; where there are several ucarps, the one with its address.</summary>
    private static string? Alias(UcarpSettings settings, string address, string? card)
    {
        var usual = $"{card}:ucarp";
        return settings.Stanzas.FirstOrDefault(each => each.Key.StartsWith(usual, StringComparison.Ordinal) && each.Value.Split('/')[0] == address).Key ?? (settings.Stanzas.ContainsKey(usual) ? usual : null);
    }

    private static IEnumerable<string> Down(UcarpSettings settings, ServiceAddress address) => settings["downscript"] is { } script
        ? new[] { script, settings["interface"] ?? "eth0", address.Plain, settings["xparam"] }.OfType<string>()
        : ["ip", "address", "delete", address.Text, "dev", address.Interface ?? "eth0"];

    // ucarp calls its scripts with interface, address and what --xparam says.
    private static string Hook(UcarpSettings settings, string address)
    {
        string Command(string option) => settings[option] is { } script ? $", {(option == "upscript" ? "started" : "stopped")}: [{string.Join(", ", new[] { script, settings["interface"] ?? "eth0", address, settings["xparam"] }.OfType<string>().Select(ImportedConfiguration.Quote))}]" : "";
        return $"- {{ name: notify, type: hook{Command("upscript")}{Command("downscript")}, with: {address} }}";
    }
}

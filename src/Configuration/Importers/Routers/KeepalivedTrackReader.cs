using System.Globalization;

namespace Membership.Import.Routers;

/// <summary>Reads the scripts, interfaces and processes that an instance or a sync group tracks.</summary>
/// <param name="lines">The top-level statements, which define the scripts and processes.</param>
internal sealed class KeepalivedTrackReader(
    IReadOnlyList<KeepalivedLine> lines, KeepalivedCommandReader commands, KeepalivedMacDevices macDevices, List<ImportNote> notes)
{
    private const int WeightMax = 254;

    /// <summary>Returns the probes for the tracked scripts, interfaces and processes.</summary>
    public List<ImportedProbe> ReadProbes(KeepalivedLine section, IReadOnlyList<ImportedVirtualIp> addresses)
    {
        var primary = KeepalivedGlobals.ReadInterfaceName(lines, section);
        var lacksAddress = section.Key == "vrrp_instance" && addresses.Count == 0;
        HashSet<string?> ownInterfaces = lacksAddress ? [] : [.. addresses.Select(static address => address.Interface), primary];
        return
        [
            .. section.OpenSections("track_script").Select(ReadScript).OfType<ImportedProbe>(),
            .. section.OpenSections("track_interface").Select(entry => ReadInterface(entry, ownInterfaces)).OfType<ImportedProbe>(),
            .. section.OpenSections("track_process").Select(ReadProcess).OfType<ImportedProbe>(),
            .. lacksAddress ? TrackPrimary(section, primary) : [],
        ];
    }

    // Without an address, nothing else would notice that the instance's own interface has lost its carrier.
    private List<ImportedProbe> TrackPrimary(KeepalivedLine instance, string? name) =>
        instance.FindLastChild("dont_track_primary")?.MarkUsed(1) is null && name is not null && ImportRules.IsValidInterfaceName(name)
            ? [new ImportedProbe((instance.FindLastChild("interface") ?? instance).Origin, CheckCarrier(name), Weight: 0)]
            : [];

    private List<string> CheckCarrier(string name) => [commands.ResolveProgramPath("grep"), "-q", "1", $"/sys/class/net/{name}/carrier"];

    private ImportedProbe? ReadScript(KeepalivedLine entry)
    {
        if (FindDefinition("vrrp_script", entry, "script") is not var (section, script)) return null;
        if (commands.ReadCheck(script, section) is { } command)
            return CreateProbe(entry, section, command.Words) with { Schedule = ScriptSchedule.Read(section), Account = command.Account };
        notes.Add(entry.Skip(ImportNoteSeverity.Decision, "its script cannot be imported"));
        return null;
    }

    // A virtual IP's own interface needs no probe, because the address fails over when that interface loses carrier.
    private ImportedProbe? ReadInterface(KeepalivedLine entry, HashSet<string?> ownInterfaces)
    {
        var name = macDevices.FindParent(entry.Key) ?? entry.Key;
        if (ownInterfaces.Contains(name)) entry.MarkUsed(1);
        else if (!ImportRules.IsValidInterfaceName(name)) notes.Add(entry.Skip(ImportNoteSeverity.Decision, "it is not an interface name"));
        else return CreateProbe(entry, null, CheckCarrier(name));
        return null;
    }

    private ImportedProbe? ReadProcess(KeepalivedLine entry) =>
        FindDefinition("vrrp_track_process", entry, "process") is var (section, process)
            ? CreateProbe(entry, section, [commands.ResolveProgramPath("pidof"), Path.GetFileName(process.Value)])
            : null;

    private (KeepalivedLine Section, KeepalivedLine Line)? FindDefinition(string kind, KeepalivedLine entry, string key)
    {
        if (lines.FirstOrDefault(line => line.Key == kind && line.Value == entry.Key) is { } section
            && section.FindLastChild(key) is { Words.Count: > 1 } definition)
            return (section.MarkUsed(), definition.MarkUsed());
        notes.Add(ImportNote.At(
            entry.MarkAllUsed().Origin, ImportNoteSeverity.Decision,
            $"{entry.Key}: no probe is created, because no {kind} with that name defines a {key}"));
        return null;
    }

    // The weight of the entry overrides that of the definition. With reverse, a success counts against the node.
    private static ImportedProbe CreateProbe(KeepalivedLine entry, KeepalivedLine? definition, IReadOnlyList<string> command)
    {
        var shared = ReadWeight(definition?.FindLastChild("weight"), 0);
        var own = ReadWeight(entry.MarkUsed(1), 1);
        var isReversed = own?.IsReversed ?? shared?.IsReversed ?? false;
        return new ImportedProbe(
            entry.Origin, isReversed ? ["/bin/sh", "-c", "! \"$@\"", "sh", .. command] : command, (own ?? shared)?.Weight ?? 0);
    }

    // The format is: weight NUMBER [reverse|noreverse]
    private static (int Weight, bool? IsReversed)? ReadWeight(KeepalivedLine? line, int start)
    {
        if (line?.Words.Skip(start).ToList() is not ["weight", var text, .. var rest]
            || !int.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var weight)
            || weight is < -WeightMax or > WeightMax)
            return null;
        bool? isReversed = rest switch { ["reverse", ..] => true, ["noreverse", ..] => false, _ => null };
        line.MarkUsed(start + (isReversed is null ? 2 : 3));
        return (weight, isReversed);
    }
}

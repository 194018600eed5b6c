namespace Membership.Import.Routers;

/// <content>Translates keepalived's tracked scripts, interfaces and processes to probes, which rank the nodes.</content>
internal sealed partial class KeepalivedImport
{
    private const double ProbeSecondsMax = 5;
    private const string Reverse = "reverse";

    // The virtual IP's own interface needs no probe, because the address fails over automatically when that interface loses carrier.
    private IEnumerable<string> ReadProbes(KeepalivedLine section, List<TrackedScript> scripts, IEnumerable<ImportedVirtualIp> addresses)
    {
        var virtualIpInterfaces = addresses.Select(static address => address.Interface).Append(GetInterfaceName(section)).ToHashSet();
        return
        [
            .. scripts.Select(static script => string.Join(' ', script.Command)),
            .. ReadTrackedEntries(section, "track_interface")
                .Where(line => !virtualIpInterfaces.Contains(line.Key))
                .Select(CreateInterfaceProbe)
                .OfType<string>(),
            .. ReadTrackedEntries(section, "track_process").Select(CreateProcessProbe).OfType<string>(),
        ];
    }

    private List<KeepalivedLine> ReadTrackedEntries(KeepalivedLine section, string keyword)
    {
        var lines = section.ConsumeSectionEntries(keyword);
        foreach (var line in lines.Where(static line => line.Words.Count > 1 && !line.Words.Contains(Reverse)))
            Report(
                ImportNoteSeverity.Difference, line.Origin, $"{line.Origin.Text}: only the name is imported; all probes have equal weight");
        return lines;
    }

    private List<TrackedScript> ReadTrackedScripts(KeepalivedLine section) =>
        [.. ReadTrackedEntries(section, "track_script").Select(ReadTrackedScript).OfType<TrackedScript>()];

    private TrackedScript? ReadTrackedScript(KeepalivedLine tracked)
    {
        var section = FindTrackedSection("vrrp_script", tracked);
        if (section?.ConsumeLastChild("script") is not { } script)
        {
            Report(
                ImportNoteSeverity.Decision, tracked.Origin,
                $"{tracked.Key}: no probe is created, because no vrrp_script with that name defines a script");
            return null;
        }
        if (section.ConsumeLastChild("timeout") is { } limit && ReadNumber(limit, 0) > ProbeSecondsMax)
            Report(
                ImportNoteSeverity.Difference, limit.Origin,
                $"{tracked.Key}, {limit.Origin.Text}: a probe runs every 2 s and times out after {ProbeSecondsMax} s; "
                + $"if the check takes longer, have another program write its result to a file and let the probe check that file");
        if (new[] { section.ConsumeLastChild("weight"), tracked }.FirstOrDefault(static line => line?.Words.Contains(Reverse) is true)
            is { } reversed)
        {
            Report(
                ImportNoteSeverity.Decision, reversed.Origin,
                $"{tracked.Key}, {reversed.Origin.Text}: not imported, because with reverse a successful check counts against a node, "
                + $"whereas a successful probe counts for it; write a script with the opposite exit status and add it to the "
                + $"resource's probes:");
            return null;
        }
        return ParseCommand(script, "the resource's probes:") is { } words ? new TrackedScript(tracked, section, words) : null;
    }

    private string? CreateInterfaceProbe(KeepalivedLine tracked)
    {
        if (ImportRules.IsValidInterfaceName(tracked.Key) && !tracked.Words.Contains(Reverse))
            return $"{ResolveProgramPath("grep")} -q 1 /sys/class/net/{tracked.Key}/carrier";
        Report(ImportNoteSeverity.Decision, tracked.Origin,
            $"{tracked.Origin.Text}: not imported; a probe can only favor the node on which a real interface is up");
        return null;
    }

    private string? CreateProcessProbe(KeepalivedLine tracked)
    {
        if (tracked.Words.Contains(Reverse)
            || FindTrackedSection("vrrp_track_process", tracked)?.Children.Exists(static line => line.Words.Contains(Reverse)) is true)
        {
            Report(ImportNoteSeverity.Decision, tracked.Origin,
                $"{tracked.Origin.Text}: not imported because of reverse; write a probe that fails while the process runs");
            return null;
        }
        if (FindTrackedSection("vrrp_track_process", tracked)?.ConsumeLastChild("process") is { Words: [_, var program, ..] }
            && !program.Contains(' ', StringComparison.Ordinal))
            return $"{ResolveProgramPath("pidof")} {Path.GetFileName(program)}";
        Report(
            ImportNoteSeverity.Decision, tracked.Origin,
            $"{tracked.Key}: no probe is created, because no vrrp_track_process with that name defines a process");
        return null;
    }

    private KeepalivedLine? FindTrackedSection(string kind, KeepalivedLine tracked) =>
        _lines.FirstOrDefault(line => line.Key == kind && line.Value == tracked.Key)?.MarkUsed();
}

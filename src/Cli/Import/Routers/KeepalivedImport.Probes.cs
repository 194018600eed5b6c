namespace Membership.Cli.Import.Routers;

/// <content>What speaks for a machine: scripts, other interfaces, processes.</content>
internal sealed partial class KeepalivedImport
{
    private const double ProbeSecondsMax = 5;
    private const string Reverse = "reverse";

    private static readonly string[] PaceOfScripts = ["rise", "fall", "weight", "init_fail", "user"];

    // How often it ran is nobody's concern as long as the answers count.
    private void NoteOfScript(KeepalivedLine section)
    {
        var left = section.Lines.Where(static line => PaceOfScripts.Contains(line.Key)).Select(static line => line.Use().Origin.Text)
            .ToList();
        if (left.Count > 0)
            Tell(NoteKind.Difference, section.Origin, $"{section.Key} {section.Value}: {string.Join(", ", left)}: every probe runs as root every 2 s and counts as much as each other one; a difference moves something when it has stood for 5 s");
    }

    // An address leaves its own interface by itself when that has no carrier.
    private IEnumerable<string> Probes(KeepalivedLine section, IEnumerable<ServiceAddress> addresses)
    {
        List<KeepalivedLine> Tracked(string word)
        {
            var lines = section.Entries(word);
            foreach (var line in lines.Where(static line => line.Words.Count > 1 && !line.Words.Contains(Reverse)))
                Tell(NoteKind.Difference, line.Origin,
                    $"{line.Origin.Text}: only the name is imported; every probe counts as much as each other one");
            return lines;
        }

        var own = addresses.Select(static address => address.Interface).Append(CardOf(section)).ToHashSet();
        return
        [
            .. Tracked("track_script").Select(ProbeOfScript).OfType<string>(),
            .. Tracked("track_interface").Where(line => !own.Contains(line.Key)).Select(ProbeOfInterface).OfType<string>(),
            .. Tracked("track_process").Select(ProbeOfProcess).OfType<string>(),
        ];
    }

    private string? ProbeOfScript(KeepalivedLine tracked)
    {
        var section = Section("vrrp_script", tracked);
        if (section?.Last("script") is not { } script)
        {
            Tell(NoteKind.Decision, tracked.Origin, $"{tracked.Key}: there is no vrrp_script of that name with a script, so nothing speaks for a machine");
            return null;
        }
        if (section.Last("timeout") is { } limit && Number(limit, 0) > ProbeSecondsMax)
            Tell(NoteKind.Difference, limit.Origin, $"{tracked.Key}, {limit.Origin.Text}: a probe runs every 2 s and has {ProbeSecondsMax} s; if it needs longer let another program write its answer into a file, and look at that");
        if (new[] { section.Last("weight"), tracked }.FirstOrDefault(static line => line?.Words.Contains(Reverse) is true) is { } turned)
        {
            Tell(NoteKind.Decision, turned.Origin, $"{tracked.Key}, {turned.Origin.Text}: its success speaks against a machine, that of a probe for it, so it is left out; write a script that ends the other way round and name it in probes: of the resource");
            return null;
        }
        return Program(script, "probes: of the resource") is { } words ? string.Join(' ', words) : null;
    }

    private string? ProbeOfInterface(KeepalivedLine tracked)
    {
        if (ImportRules.IsInterface(tracked.Key) && !tracked.Words.Contains(Reverse))
            return $"{PathOf("grep")} -q 1 /sys/class/net/{tracked.Key}/carrier";
        Tell(NoteKind.Decision, tracked.Origin,
            $"{tracked.Origin.Text}: not imported; a probe can only favor the node on which a real interface is up");
        return null;
    }

    private string? ProbeOfProcess(KeepalivedLine tracked)
    {
        if (tracked.Words.Contains(Reverse)
            || Section("vrrp_track_process", tracked)?.Lines.Exists(static line => line.Words.Contains(Reverse)) is true)
        {
            Tell(NoteKind.Decision, tracked.Origin,
                $"{tracked.Origin.Text}: not imported because of reverse; write a probe that fails while the process runs");
            return null;
        }
        if (Section("vrrp_track_process", tracked)?.Last("process") is { Words: [_, var program, ..] } && !program.Contains(' ', StringComparison.Ordinal))
            return $"{PathOf("pidof")} {Path.GetFileName(program)}";
        Tell(NoteKind.Decision, tracked.Origin, $"{tracked.Key}: there is no vrrp_track_process of that name with a process, so nothing speaks for a machine");
        return null;
    }

    private KeepalivedLine? Section(string kind, KeepalivedLine tracked) =>
        _lines.FirstOrDefault(line => line.Key == kind && line.Value == tracked.Key)?.Use();
}

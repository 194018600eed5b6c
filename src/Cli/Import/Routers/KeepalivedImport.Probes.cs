namespace Membership.Cli.Import.Routers;

/// <content>Translates keepalived's tracked scripts, interfaces and processes to probes (health checks that rank the nodes).</content>
internal sealed partial class KeepalivedImport
{
    private const double ProbeSecondsMax = 5;
    private const string Reverse = "reverse";

    private static readonly string[] PaceOfScripts = ["rise", "fall", "weight", "init_fail", "user"];

    // Reports vrrp_script options that probes do not support. The check interval is not reported here, because only the results matter.
    private void NoteOfScript(KeepalivedLine section)
    {
        var left = section.Lines.Where(static line => PaceOfScripts.Contains(line.Key)).Select(static line => line.Use().Origin.Text)
            .ToList();
        if (left.Count > 0)
            Tell(NoteKind.Difference, section.Origin, $"{section.Key} {section.Value}: {string.Join(", ", left)}: all probes run as root every 2 s and have equal weight; resources move once a difference between nodes has lasted 5 s");
    }

    // The virtual IP's own interface needs no probe, because the address fails over automatically when that interface loses carrier.
    private IEnumerable<string> Probes(KeepalivedLine section, IEnumerable<ServiceAddress> addresses)
    {
        List<KeepalivedLine> Tracked(string word)
        {
            var lines = section.Entries(word);
            foreach (var line in lines.Where(static line => line.Words.Count > 1 && !line.Words.Contains(Reverse)))
                Tell(NoteKind.Difference, line.Origin,
                    $"{line.Origin.Text}: only the name is imported; all probes have equal weight");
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
            Tell(NoteKind.Decision, tracked.Origin, $"{tracked.Key}: no probe is created, because no vrrp_script with that name defines a script");
            return null;
        }
        if (section.Last("timeout") is { } limit && Number(limit, 0) > ProbeSecondsMax)
            Tell(NoteKind.Difference, limit.Origin, $"{tracked.Key}, {limit.Origin.Text}: a probe runs every 2 s and times out after {ProbeSecondsMax} s; if the check takes longer, have another program write its result to a file and let the probe check that file");
        if (new[] { section.Last("weight"), tracked }.FirstOrDefault(static line => line?.Words.Contains(Reverse) is true) is { } turned)
        {
            Tell(NoteKind.Decision, turned.Origin, $"{tracked.Key}, {turned.Origin.Text}: not imported, because with reverse a successful check counts against a node, whereas a successful probe counts for it; write a script with the opposite exit status and add it to the resource's probes:");
            return null;
        }
        return Program(script, "the resource's probes:") is { } words ? string.Join(' ', words) : null;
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
        Tell(NoteKind.Decision, tracked.Origin, $"{tracked.Key}: no probe is created, because no vrrp_track_process with that name defines a process");
        return null;
    }

    private KeepalivedLine? Section(string kind, KeepalivedLine tracked) =>
        _lines.FirstOrDefault(line => line.Key == kind && line.Value == tracked.Key)?.Use();
}

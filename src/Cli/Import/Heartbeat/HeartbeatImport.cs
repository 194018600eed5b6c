using System.Globalization;
using Membership.Cli.Configuration;

namespace Membership.Cli.Import.Heartbeat;

/// <summary>Translates a heartbeat configuration to a Membership configuration. Rejects what heartbeat itself rejects, and reports each line that has no equivalent.</summary>
/// <remarks>Formats and defaults follow heartbeat 3.0.6. The translation is a pure function of its inputs.</remarks>
internal sealed partial class HeartbeatImport
{
    private const int NodesMax = 64;
    private const string DefaultCluster = "linux-ha";

    private readonly HeartbeatHost _host;
    private readonly ImportChoices _choices;
    private readonly List<ImportNote> _notes;
    private readonly List<HeartbeatLine> _directives = [];

    private HeartbeatImport(HeartbeatHost host, ImportChoices choices, List<ImportNote> notes) => (_host, _choices, _notes) = (host, choices, notes);

    /// <summary>Translates the heartbeat files of one or more nodes. Returns null if <paramref name="notes"/> contains an error.</summary>
    public static ImportedConfiguration? Run(IReadOnlyList<HeartbeatHost> hosts, ImportChoices choices, List<ImportNote> notes)
    {
        if (Placeholder.Find(hosts.SelectMany(static host => host.Directives.Concat(host.Groups ?? [])).Select(static line => line.Origin)) is { Count: > 0 } gaps)
        {
            notes.AddRange(gaps);
            return null;
        }
        var configuration = new HeartbeatImport(hosts[0], choices, notes).Translate([.. hosts.Skip(1)]);
        return notes.Exists(static note => note.IsMistake) ? null : configuration;
    }

    /// <summary>Returns the host names that must be resolved: the node names, and the peers given by name in <c>ucast</c> lines.</summary>
    public static IReadOnlyList<string> HostNames(IReadOnlyList<HeartbeatHost> hosts) =>
    [
        .. hosts.SelectMany(static host => host.Directives).SelectMany(static line => line.Word switch
            {
                "node" => line.Arguments,
                "ucast" or "ucast6" => line.Arguments.Skip(1).Take(1),
                _ => [],
            })
            .Where(static name => ForeignAddress.Parse(name) is null && ConfigInitCommand.IsName(name)).Distinct(StringComparer.Ordinal),
    ];

    private ImportedConfiguration Translate(IReadOnlyList<HeartbeatHost> others)
    {
        ReadWords();
        CheckKeys();
        var nodes = WithDevices(ReadNodes(others));
        var (deadtime, timing) = ReadDeadtime();
        var (start, starting) = ReadStartWait(deadtime);
        var isPair = nodes.Count == 2;
        var resources = ReadResources(nodes, isPair);
        foreach (var other in others)
            Compare(other);
        NoteTheRest();
        return new ImportedConfiguration
        {
            Cluster = ReadCluster(),
            Source = _host.Folder,
            OldKey = "heartbeat's key only authenticates, and uses weaker algorithms",
            TokenMs = Math.Clamp((long)deadtime.TotalMilliseconds, ImportRules.TokenMinMs, ImportRules.TokenMaxMs),
            TimingOrigins = timing,
            Quorum = isPair ? [("mode", "two-node"), ("wait_for_all", "false"), ("start_wait", Milliseconds(start))] : [("mode", "majority")],
            QuorumOrigins = isPair ? starting : [],
            Nodes = nodes,
            Resources = resources,
            Remarks = isPair && resources.Count > 0 ? PairRemarks : [],
        };
    }

    // Rejects unknown directives, as heartbeat does. A directive with an obvious typo is corrected and reported.
    private void ReadWords()
    {
        foreach (var line in _host.Directives)
        {
            var meant = HeartbeatWords.Meant(line.Word);
            if (meant is null)
                Mistake(line.Origin, $"{line.Word} is not an ha.cf directive; correct or delete the line");
            else if (meant != line.Word)
                Note(line.Origin, $"{line.Word}: interpreted as {meant}; heartbeat itself would reject this spelling");
            if (meant is not null)
                _directives.Add(line with { Word = meant });
        }
        if (Last("autojoin") is { Arguments: ["any" or "other", ..] } autojoin && _host.Groups is not null && !IsManaged)
            Mistake(autojoin.Origin, "autojoin cannot be used with haresources; delete the line and list every node");
        if (!_directives.Exists(static line => line.Word is "serial" or "bcast" or "udp" or "mcast" or "mcast6" or "ucast" or "ucast6"))
            Mistake(new OriginalLine(_host.PathOf(HeartbeatHost.Main), 0, ""), "ha.cf has no ucast, bcast, mcast or serial line, so the nodes cannot communicate; add one, for example: bcast eth0");
    }

    private string ReadCluster()
    {
        if (_choices.Cluster is { } chosen)
            return chosen;
        if (Last("cluster") is not { } line)
            return DefaultCluster;
        if (line.Arguments is [var said] && ConfigInitCommand.IsName(said))
            return said;
        Note(line.Origin, $"{line.Origin.Text}: not a valid name (1 to 63 letters, digits, . _ -); the cluster is named {DefaultCluster} unless you specify --cluster");
        return DefaultCluster;
    }

    private void NoteTheRest()
    {
        if (Last("udpport") is null)
            Decide(new OriginalLine(_host.PathOf(HeartbeatHost.Main), 0, ""), "links use UDP and TCP port 5405 instead of UDP port 694; open the new port in the firewall on both nodes");
        foreach (var line in _directives)
            if (HeartbeatWords.ReasonOf(line.Word) is { } reason)
                _notes.Add(ImportNote.At(line.Origin, HeartbeatWords.KindOf(line.Word), $"{line.Origin.Text}: {reason}"));
            else if (HeartbeatWords.IsSingle(line.Word) && Last(line.Word) is { } last && last.Origin != line.Origin)
                Note(line.Origin, $"{line.Origin.Text}: not imported; line {last.Origin.Number} overrides it");
    }

    // Reports differences between two nodes' files, which must match except for the ucast peers and the logging directives.
    private void Compare(HeartbeatHost other)
    {
        static IEnumerable<string> Common(IReadOnlyList<HeartbeatLine> lines) => lines.Where(static line =>
            line.Word is not ("ucast" or "ucast6") && !line.Word.Contains("log", StringComparison.Ordinal))
            .Select(static line => $"{line.Origin.Text} {string.Join(' ', line.Arguments)}");   // Append the arguments, because the display text omits a fence device's values.
        void Tell(string file, IReadOnlyList<HeartbeatLine> here, IReadOnlyList<HeartbeatLine> there)
        {
            foreach (var line in there.Where(line => Common([line]).Except(Common(here)).Any()))
                Decide(line.Origin, $"{line.Origin.Text}: ignored, because the {file} in {_host.Folder} takes precedence and does not have this line");
            foreach (var line in here.Where(line => Common([line]).Except(Common(there)).Any()))
                Decide(line.Origin, $"{line.Origin.Text}: the {file} in {other.Folder} does not have this line, but this file takes precedence");
        }
        Tell(HeartbeatHost.Main, _host.Directives, other.Directives);
        Tell(HeartbeatHost.Resources, _host.Groups ?? [], other.Groups ?? []);
    }

    // Returns the last line with this directive, which is the one that heartbeat applies.
    private HeartbeatLine? Last(string word) => _directives.FindLast(line => line.Word == word);

    private static bool IsTrue(HeartbeatLine? line) => line?.First?.ToLowerInvariant() is "true" or "on" or "yes" or "y" or "1";

    private static string Milliseconds(TimeSpan time) => string.Create(CultureInfo.InvariantCulture, $"{(long)time.TotalMilliseconds}ms");

    private void Note(OriginalLine at, string text) => _notes.Add(ImportNote.At(at, NoteKind.Information, text));

    private void Decide(OriginalLine at, string text) => _notes.Add(ImportNote.At(at, NoteKind.Decision, text));

    private void Differs(OriginalLine at, string text) => _notes.Add(ImportNote.At(at, NoteKind.Difference, text));

    private void Mistake(OriginalLine at, string text) => _notes.Add(ImportNote.At(at, NoteKind.Mistake, text));
}

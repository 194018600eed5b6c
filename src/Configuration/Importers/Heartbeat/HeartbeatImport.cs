using System.Globalization;
using Membership.Settings;

namespace Membership.Import.Heartbeat;

/// <summary>
/// Translates a heartbeat configuration to a Membership configuration. Rejects what heartbeat itself rejects, and reports each line that
/// has no equivalent.
/// </summary>
/// <remarks>Formats and defaults follow heartbeat 3.0.6. The translation is a pure function of its inputs.</remarks>
internal sealed partial class HeartbeatImport
{
    private const int NodesMax = 64;
    private const string DefaultCluster = "linux-ha";

    private readonly HeartbeatNodeFiles _host;
    private readonly ImportOptions _options;
    private readonly List<ImportNote> _notes;
    private readonly List<HeartbeatLine> _directives = [];

    private HeartbeatImport(HeartbeatNodeFiles host, ImportOptions options, List<ImportNote> notes) =>
        (_host, _options, _notes) = (host, options, notes);

    /// <summary>Translates the heartbeat files of one or more nodes. Returns null if <paramref name="notes"/> contains an error.</summary>
    public static ImportedConfiguration? Run(IReadOnlyList<HeartbeatNodeFiles> hosts, ImportOptions options, List<ImportNote> notes)
    {
        if (TemplatePlaceholderDetector.Find(
            hosts.SelectMany(static host => host.Directives.Concat(host.Groups ?? [])).Select(static line => line.Origin))
                is { Count: > 0 } placeholderErrors)
        {
            notes.AddRange(placeholderErrors);
            return null;
        }
        var configuration = new HeartbeatImport(hosts[0], options, notes).Translate([.. hosts.Skip(1)]);
        return notes.Exists(static note => note.IsError) ? null : configuration;
    }

    /// <summary>Returns the host names that must be resolved: the node names, and the peers given by name in <c>ucast</c> lines.</summary>
    public static IReadOnlyList<string> FindHostNames(IReadOnlyList<HeartbeatNodeFiles> hosts) =>
    [
        .. hosts.SelectMany(static host => host.Directives).SelectMany(static line => line.Keyword switch
            {
                "node" => line.Arguments,
                "ucast" or "ucast6" => line.Arguments.Skip(1).Take(1),
                _ => [],
            })
            .Where(static name => ImportedAddressParser.Parse(name) is null && NodeListRules.IsValidName(name))
            .Distinct(StringComparer.Ordinal),
    ];

    private ImportedConfiguration Translate(IReadOnlyList<HeartbeatNodeFiles> otherHosts)
    {
        NormalizeDirectives();
        CheckAuthkeys();
        var nodes = AddFenceDevices(ReadNodes(otherHosts));
        var (deadtime, timingOrigins) = ReadDeadtime();
        var (startWait, startWaitOrigins) = ReadStartWait(deadtime);
        var isTwoNode = nodes.Count == 2;
        var resources = ReadResources(nodes, isTwoNode);
        foreach (var other in otherHosts)
            ReportHostDifferences(other);
        ReportUntranslatedDirectives();
        return new ImportedConfiguration
        {
            ClusterName = ReadClusterName(),
            SourceDescription = _host.Folder,
            NewKeyReason = "heartbeat's key only authenticates, and uses weaker algorithms",
            TokenTimeoutMs = Math.Clamp(
                (long)deadtime.TotalMilliseconds, ConfigurationLimits.TokenTimeoutMinMs, ConfigurationLimits.TokenTimeoutMaxMs),
            TimingSourceLines = timingOrigins,
            QuorumSettings = isTwoNode
                ? [("mode", "two-node"), ("wait_for_all", "false"), ("start_wait", FormatMilliseconds(startWait))]
                : [("mode", "majority")],
            QuorumSourceLines = isTwoNode ? startWaitOrigins : [],
            Nodes = nodes,
            Resources = resources,
            ResourceComments = resources.Exists(ServesBothPartitions) ? TwoNodeRemarks : [],
        };
    }

    // Rejects unknown directives, as heartbeat does. A directive with an obvious typo is corrected and reported.
    private void NormalizeDirectives()
    {
        foreach (var line in _host.Directives)
        {
            var directive = HeartbeatDirectives.FindClosestDirective(line.Keyword);
            if (directive is null)
                ReportError(line.Origin, $"{line.Keyword} is not an ha.cf directive; correct or delete the line");
            else if (directive != line.Keyword)
                ReportInformation(line.Origin, $"{line.Keyword}: interpreted as {directive}; heartbeat itself would reject this spelling");
            if (directive is not null)
                _directives.Add(line with { Keyword = directive });
        }
        if (FindLastDirective("autojoin") is { Arguments: ["any" or "other", ..] } autojoin && _host.Groups is not null && !UsesPacemaker)
            ReportError(autojoin.Origin, "autojoin cannot be used with haresources; delete the line and list every node");
        if (!_directives.Exists(static line => line.Keyword is "serial" or "bcast" or "udp" or "mcast" or "mcast6" or "ucast" or "ucast6"))
            ReportError(
                new ImportSourceLine(_host.PathOf(HeartbeatNodeFiles.MainFile), 0, ""),
                "ha.cf has no ucast, bcast, mcast or serial line, so the nodes cannot communicate; add one, for example: bcast eth0");
    }

    private string ReadClusterName()
    {
        if (_options.Cluster is { } chosen)
            return chosen;
        if (FindLastDirective("cluster") is not { } line)
            return DefaultCluster;
        if (line.Arguments is [var name] && NodeListRules.IsValidName(name))
            return name;
        ReportInformation(
            line.Origin,
            $"{line.Origin.Text}: not a valid name (1 to 63 letters, digits, . "
            + $"_ -); the cluster is named {DefaultCluster} unless you specify --cluster");
        return DefaultCluster;
    }

    private void ReportUntranslatedDirectives()
    {
        if (FindLastDirective("udpport") is null)
            ReportActionNeeded(
                new ImportSourceLine(_host.PathOf(HeartbeatNodeFiles.MainFile), 0, ""),
                "links use UDP and TCP port 5405 instead of UDP port 694; open the new port in the firewall on both nodes");
        foreach (var line in _directives)
            if (HeartbeatDirectives.ExplainUntranslated(line.Keyword) is { } reason)
                _notes.Add(ImportNote.At(line.Origin, HeartbeatDirectives.GetNoteKind(line.Keyword), $"{line.Origin.Text}: {reason}"));
            else if (HeartbeatDirectives.IsSingleValued(line.Keyword) && FindLastDirective(line.Keyword) is { } last
                && last.Origin != line.Origin)
                ReportInformation(line.Origin, $"{line.Origin.Text}: not imported; line {last.Origin.Number} overrides it");
    }

    // Reports differences between two nodes' files, which must match except for the ucast peers and the logging directives.
    private void ReportHostDifferences(HeartbeatNodeFiles other)
    {
        static IEnumerable<string> ComparableLines(IReadOnlyList<HeartbeatLine> lines) => lines.Where(static line =>
            line.Keyword is not ("ucast" or "ucast6") && !line.Keyword.Contains("log", StringComparison.Ordinal))
            // Append the arguments, because the display text omits a fence device's values.
            .Select(static line => $"{line.Origin.Text} {string.Join(' ', line.Arguments)}");
        void ReportDifferingLines(string file, IReadOnlyList<HeartbeatLine> primaryLines, IReadOnlyList<HeartbeatLine> otherLines)
        {
            var known = primaryLines.SelectMany(static line => line.Arguments).ToHashSet();
            foreach (var line in otherLines.Where(line => ComparableLines([line]).Except(ComparableLines(primaryLines)).Any()))
            {
                var reason = $"the {file} in {_host.Folder} takes precedence and does not have this line";
                var note = ImportNote.At(line.Origin, ImportNoteSeverity.Decision, $"{line.Origin.Text}: ignored, because {reason}");
                var isOmitted = file == HeartbeatNodeFiles.ResourcesFile && !UsesPacemaker && !known.IsSupersetOf(line.Arguments);
                _notes.Add(isOmitted ? note.Omitting(line.Origin.Text, reason) : note);
            }
            foreach (var line in primaryLines.Where(line => ComparableLines([line]).Except(ComparableLines(otherLines)).Any()))
                ReportActionNeeded(
                    line.Origin,
                    $"{line.Origin.Text}: the {file} in {other.Folder} does not have this line, but this file takes precedence");
        }
        ReportDifferingLines(HeartbeatNodeFiles.MainFile, _host.Directives, other.Directives);
        ReportDifferingLines(HeartbeatNodeFiles.ResourcesFile, _host.Groups ?? [], other.Groups ?? []);
    }

    // Returns the last line with this directive, which is the one that heartbeat applies.
    private HeartbeatLine? FindLastDirective(string word) => _directives.FindLast(line => line.Keyword == word);

    private static bool IsTrue(HeartbeatLine? line) => line?.FirstArgument?.ToLowerInvariant() is "true" or "on" or "yes" or "y" or "1";

    private static string FormatMilliseconds(TimeSpan time) =>
        string.Create(CultureInfo.InvariantCulture, $"{(long)time.TotalMilliseconds}ms");

    private void ReportInformation(ImportSourceLine at, string text) => _notes.Add(ImportNote.At(at, ImportNoteSeverity.Information, text));

    private void ReportActionNeeded(ImportSourceLine at, string text) => _notes.Add(ImportNote.At(at, ImportNoteSeverity.Decision, text));

    private void ReportDifference(ImportSourceLine at, string text) => _notes.Add(ImportNote.At(at, ImportNoteSeverity.Difference, text));

    private void ReportError(ImportSourceLine at, string text) => _notes.Add(ImportNote.At(at, ImportNoteSeverity.Mistake, text));
}

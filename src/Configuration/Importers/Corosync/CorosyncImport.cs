using System.Globalization;
using Membership.Settings;

namespace Membership.Import.Corosync;

/// <summary>
/// Translates a corosync.conf to a Membership configuration and reports each line that has no equivalent. The import cannot weaken
/// security, because encryption and authentication are always on.
/// </summary>
/// <remarks>Keys and defaults follow corosync.conf(5) and votequorum(5). The translation is a pure function of its inputs.</remarks>
internal sealed partial class CorosyncImport
{
    private const int TokenDefaultMs = 3000;
    private const int TokenCoefficientMs = 650;
    private const int ToleranceMaxMs = ConfigurationLimits.TokenTimeoutMaxMs * 3 / 4;
    private const int PriorityMax = 255;

    private readonly CorosyncSection _root;
    private readonly ImportOptions _options;
    private readonly List<ImportNote> _notes;
    private string? _ipVersion; // Read lazily, when the first host name needs an address family.

    private CorosyncImport(CorosyncSection root, ImportOptions options, List<ImportNote> notes)
    {
        _root = root;
        _options = options;
        _notes = notes;
    }

    /// <summary>Translates a parsed corosync.conf. Returns null if <paramref name="notes"/> contains an error.</summary>
    public static ImportedConfiguration? Run(CorosyncSection root, ImportOptions options, List<ImportNote> notes)
    {
        if (notes.Exists(static note => note.IsError))
            return null;
        var configuration = new CorosyncImport(root, options, notes).Translate();
        notes.Sort(static (left, right) => left.Line.CompareTo(right.Line));
        return notes.Exists(static note => note.IsError) ? null : configuration;
    }

    /// <summary>Returns the host names in the nodelist that must be resolved before translation.</summary>
    public static IReadOnlyList<string> FindHostNames(CorosyncSection root) =>
    [
        .. root.DescendantsAndSelf().Where(static section => section.Path == NodePath).SelectMany(static section => section.Entries)
            .Where(static entry =>
                ParseLinkNumber(entry.Key) is not null && ImportedAddressParser.Parse(entry.Value) is null && IsValidName(entry.Value))
            .Select(static entry => entry.Value).Distinct(StringComparer.Ordinal),
    ];

    private ImportedConfiguration? Translate()
    {
        var interfaces = ReadInterfaces();
        var nodes = ReadNodes(interfaces, out var links);
        if (nodes.Count == 0)
            return null; // The missing nodes were already reported as an error, and all other settings depend on them.
        var tolerance = ReadTolerance(nodes.Count);
        var configuration = new ImportedConfiguration
        {
            ClusterName = ReadClusterName(),
            SourceDescription = "a corosync.conf",
            NewKeyReason = "corosync keys are not compatible",
            TokenTimeoutMs = ((tolerance * 4) + 2) / 3,   // the shortest that allows this link_down
            LinkDownTimeoutMs = tolerance,
            Dscp = ReadDscp(),
            LinkPolicy = ReadLinkPolicy(),
            LinkPriorities = ReadLinkPriorities(interfaces, links),
            QuorumSettings = ReadQuorum(nodes),
            Nodes = nodes,
        };
        ReportUnusedEntries();
        return configuration;
    }

    private string ReadClusterName()
    {
        const string Fallback = "cluster";
        var entry = ConsumeEntry("totem", "cluster_name");
        if (_options.Cluster is { } chosen)
            return chosen;
        if (entry is not null && IsValidName(entry.Value))
            return entry.Value;
        var problem = entry is null ? "missing" : $"{QuoteValue(entry)} is not a valid name (1 to 63 letters, digits, . _ -)";
        ReportFallback(
            entry, entry?.Line ?? 0, $"totem.cluster_name: {problem}; the cluster is named \"{Fallback}\" (choose with --cluster NAME)");
        return Fallback;
    }

    /// <summary>
    /// Returns the silence in milliseconds after which corosync drops a member: the token timeout, with token_coefficient for each node
    /// beyond two, and then the consensus timeout. Its clients get no grace, so <c>link_down</c> must be that long. Both systems
    /// count from the last datagram, which is up to a twelfth of that time before the failure.
    /// </summary>
    private long ReadTolerance(int nodes)
    {
        var (token, coefficient, consensus) =
            (ConsumeEntry("totem", "token"), ConsumeEntry("totem", "token_coefficient"), ConsumeEntry("totem", "consensus"));
        var earlierNotes = _notes.Count;
        var perNode = ParseNumber(coefficient, "totem.token_coefficient", 0, ConfigurationLimits.TokenTimeoutMaxMs, TokenCoefficientMs);
        var beyondTwo = _root.DescendantsAndSelf().Any(static section => section.Path == NodePath) ? Math.Max(0, nodes - 2) : 0;
        var tokenMs = ParseNumber(token, "totem.token", 1, int.MaxValue, TokenDefaultMs) + (beyondTwo * perNode);
        var consensusMs = ParseNumber(consensus, "totem.consensus", 1, int.MaxValue, tokenMs * 6 / 5);
        var tolerance = Math.Clamp(tokenMs + consensusMs, ConfigurationLimits.TokenTimeoutMinMs, ToleranceMaxMs);
        if (_notes.Count > earlierNotes) return tolerance;   // A value is invalid, so a note would describe its default.
        var line = (token ?? coefficient ?? consensus)?.Line ?? 0;
        var before = $"token ({tokenMs}ms) plus consensus ({consensusMs}ms)";
        if (tolerance < tokenMs + consensusMs)
            ReportDifference(line, $"timing: a silent node stays a member for {tolerance}ms, the limit, instead of {before}");
        else
            ReportInformation(
                line,
                $"timing: a silent node stays a member for up to {tolerance}ms, as before: {before}. Without Pacemaker and dlm, "
                + "timing: lan fails over in 1.1 s and fences only after 8 s");
        return tolerance;
    }

    private int? ReadDscp()
    {
        if (ConsumeEntry("totem", "ip_dscp") is not { } entry) return null;
        return entry.Value.ToUpperInvariant() switch
        {
            "EF" => 46,
            ['C', 'S', >= '0' and <= '7' and var selector] => (selector - '0') * 8,
            ['A', 'F', >= '1' and <= '4' and var group, >= '1' and <= '3' and var drop] => ((group - '0') * 8) + ((drop - '0') * 2),
            _ => (int)ParseNumber(entry, "totem.ip_dscp", 0, 63, 0),
        };
    }

    private string? ReadLinkPolicy()
    {
        var legacyMode = ConsumeEntry("totem", "rrp_mode");   // The name of link_mode in corosync 1 and 2.
        if ((ConsumeEntry("totem", "link_mode") ?? legacyMode) is not { } mode || (mode == legacyMode && mode.Value == "none"))
            return null;
        if (mode.Value is "passive" or "active")
            return mode.Value;
        if (mode.Value == "rr")
            return "round-robin";
        ReportInformation(mode.Line, $"totem.{mode.Key}: {QuoteValue(mode)} is not passive, active or rr; the default (passive) applies");
        return null;
    }

    private List<int> ReadLinkPriorities(Dictionary<int, CorosyncSection> interfaces, IReadOnlyList<int> links)
    {
        var entries = links
            .Select(link => interfaces.TryGetValue(link, out var section) ? ConsumeEntry(section, "knet_link_priority") : null)
            .ToList();
        return entries.TrueForAll(static entry => entry is null)
            ? []
            // corosync.conf(5): 0 is treated as 1.
            : [.. entries.Select(entry => (int)Math.Max(1, ParseNumber(entry, "totem.interface.knet_link_priority", 0, PriorityMax, 1)))];
    }

    // Reports every entry that the import did not use, together with what replaces it.
    private void ReportUnusedEntries()
    {
        foreach (var section in _root.DescendantsAndSelf())
            foreach (var entry in section.Entries.Where(static entry => !entry.IsUsed))
            {
                var path = section.Path.Length == 0 ? entry.Key : $"{section.Path}.{entry.Key}";
                ReportInformation(entry.Line, $"{path}: {UnsupportedCorosyncKeys.ExplainUnusedKey(path)}");
            }
    }

    // Marks all entries with this key as used and returns the last one, which is the one that corosync applies.
    private CorosyncEntry? ConsumeEntry(string section, string key) =>
        ConsumeLastEntry(_root.DescendantsAndSelf().Where(each => each.Path == section), key);

    private CorosyncEntry? ConsumeEntry(CorosyncSection section, string key) => ConsumeLastEntry([section], key);

    private CorosyncEntry? ConsumeLastEntry(IEnumerable<CorosyncSection> sections, string key)
    {
        CorosyncEntry? last = null;
        foreach (var entry in sections.SelectMany(static section => section.Entries)
            .Where(entry => entry.Key == key)
            .OrderBy(static entry => entry.Line))
        {
            if (last is not null)
                ReportInformation(last.Line, $"{key}: overridden by line {entry.Line}");
            entry.IsUsed = true;
            last = entry;
        }
        return last;
    }

    private bool IsOptionEnabled(string section, string key) =>
        ConsumeEntry(section, key) is { } entry && ParseNumber(entry, $"{section}.{key}", 0, 1, 0) == 1;

    private long ParseNumber(CorosyncEntry? entry, string path, long minimum, long maximum, long fallback)
    {
        if (entry is null)
            return fallback;
        if (long.TryParse(entry.Value, NumberStyles.None, CultureInfo.InvariantCulture, out var number) && number >= minimum
            && number <= maximum)
            return number;
        ReportError(entry.Line, $"{path} is {QuoteValue(entry)}, but must be a number from {minimum} to {maximum}");
        return fallback;
    }

    // Reports that a fallback name is used. A value with a trailing comment is an error instead: corosync treats the comment as part of the
    // value, which the author did not intend.
    private void ReportFallback(CorosyncEntry? entry, int line, string text) =>
        _notes.Add(new ImportNote(
            line, entry is not null && HasComment(entry) ? ImportNoteSeverity.Mistake : ImportNoteSeverity.Information, text));

    private static bool HasComment(CorosyncEntry entry) => entry.Value.Contains('#', StringComparison.Ordinal);

    private static string QuoteValue(CorosyncEntry entry) =>
        HasComment(entry) ? $"\"{entry.Value}\" (corosync does not support comments after a value)" : $"\"{entry.Value}\"";

    private static bool IsValidName(string text) => NodeListRules.IsValidName(text);

    private void ReportInformation(int line, string text) => _notes.Add(new ImportNote(line, ImportNoteSeverity.Information, text));

    private void ReportActionNeeded(int line, string text) => _notes.Add(new ImportNote(line, ImportNoteSeverity.Decision, text));

    private void ReportDifference(int line, string text) => _notes.Add(new ImportNote(line, ImportNoteSeverity.Difference, text));

    private void ReportError(int line, string text) => _notes.Add(new ImportNote(line, ImportNoteSeverity.Mistake, text));
}

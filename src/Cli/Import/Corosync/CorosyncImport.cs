using System.Globalization;
using Membership.Cli.Configuration;

namespace Membership.Cli.Import.Corosync;

/// <summary>Translates a corosync.conf to a Membership configuration and reports each line that has no equivalent. The import cannot weaken security, because encryption and authentication are always on.</summary>
/// <remarks>Keys and defaults follow corosync.conf(5) and votequorum(5). The translation is a pure function of its inputs.</remarks>
internal sealed partial class CorosyncImport
{
    private const int TokenDefaultMs = 3000;
    private const int TokenCoefficientMs = 650;
    private const int ConsensusMaxMs = 120_000;
    private const int PriorityMax = 255;

    private readonly CorosyncSection _root;
    private readonly ImportChoices _choices;
    private readonly List<ImportNote> _notes;
    private string? _ipVersion; // Read lazily, when the first host name needs an address family.

    private CorosyncImport(CorosyncSection root, ImportChoices choices, List<ImportNote> notes)
    {
        _root = root;
        _choices = choices;
        _notes = notes;
    }

    /// <summary>Translates a parsed corosync.conf. Returns null if <paramref name="notes"/> contains an error.</summary>
    public static ImportedConfiguration? Run(CorosyncSection root, ImportChoices choices, List<ImportNote> notes)
    {
        if (notes.Exists(static note => note.IsMistake))
            return null;
        var configuration = new CorosyncImport(root, choices, notes).Translate();
        notes.Sort(static (left, right) => left.Line.CompareTo(right.Line));
        return notes.Exists(static note => note.IsMistake) ? null : configuration;
    }

    /// <summary>Returns the host names in the nodelist that must be resolved before translation.</summary>
    public static IReadOnlyList<string> HostNames(CorosyncSection root) =>
    [
        .. root.All().Where(static section => section.Path == NodePath).SelectMany(static section => section.Entries)
            .Where(static entry => LinkNumber(entry.Key) is not null && ForeignAddress.Parse(entry.Value) is null && IsName(entry.Value))
            .Select(static entry => entry.Value).Distinct(StringComparer.Ordinal),
    ];

    private ImportedConfiguration? Translate()
    {
        var interfaces = ReadInterfaces();
        var nodes = ReadNodes(interfaces, out var links);
        if (nodes.Count == 0)
            return null; // The missing nodes were already reported as an error, and all other settings depend on them.
        var (token, consensus) = ReadTiming(nodes.Count);
        var configuration = new ImportedConfiguration
        {
            Cluster = ReadCluster(),
            Source = "a corosync.conf",
            OldKey = "corosync keys are not compatible",
            TokenMs = token,
            ConsensusMs = consensus,
            LinkPolicy = ReadLinkPolicy(),
            LinkPriorities = ReadPriorities(interfaces, links),
            Quorum = ReadQuorum(nodes),
            Nodes = nodes,
        };
        NoteTheRest();
        return configuration;
    }

    private string ReadCluster()
    {
        const string Fallback = "cluster";
        var entry = Take("totem", "cluster_name");
        if (_choices.Cluster is { } chosen)
            return chosen;
        if (entry is not null && IsName(entry.Value))
            return entry.Value;
        var problem = entry is null ? "missing" : $"{Quoted(entry)} is not a valid name (1 to 63 letters, digits, . _ -)";
        Tell(entry, entry?.Line ?? 0, $"totem.cluster_name: {problem}; the cluster is named \"{Fallback}\" (choose with --cluster NAME)");
        return Fallback;
    }

    // Corosync adds token_coefficient for each nodelist entry beyond two. The import does the same, so that migration does not make failure detection more aggressive.
    private (long? Token, long? Consensus) ReadTiming(int nodes)
    {
        var (token, coefficient, consensus) = (Take("totem", "token"), Take("totem", "token_coefficient"), Take("totem", "consensus"));
        if (token is null && coefficient is null && consensus is null)
            return (null, null);
        var mistakes = _notes.Count(static note => note.IsMistake);
        var perNode = Number(coefficient, "totem.token_coefficient", 0, ImportRules.TokenMaxMs, TokenCoefficientMs);
        var configured = Number(token, "totem.token", 1, int.MaxValue, TokenDefaultMs);
        if (_notes.Count(static note => note.IsMistake) > mistakes)
            return (null, null); // The timeouts cannot be derived from an invalid value.
        var beyondTwo = _root.All().Any(static section => section.Path == NodePath) ? Math.Max(0, nodes - 2) : 0;
        var effective = Math.Clamp(configured + (beyondTwo * perNode), ImportRules.TokenMinMs, ImportRules.TokenMaxMs);
        Note((token ?? coefficient ?? consensus)!.Line, // At least one of the three entries exists.
            $"totem.token: {effective}ms, derived from {configured}ms{(beyondTwo == 0 ? "" : $" plus {perNode}ms for each node beyond two")} (allowed range {ImportRules.TokenMinMs}ms to {ImportRules.TokenMaxMs}ms); timing: lan would detect failures sooner");
        if (consensus is null)
            return (effective, null);
        var asked = Number(consensus, "totem.consensus", 1, int.MaxValue, effective * 6 / 5);
        var least = ((effective * 6) + 4) / 5;
        var applied = Math.Clamp(asked, least, ConsensusMaxMs);
        if (applied != asked)
            Differs(consensus.Line, $"totem.consensus: {applied}ms instead of {asked}ms, because it must be at least 1.2 x token and at most {ConsensusMaxMs}ms");
        return (effective, applied);
    }

    private string? ReadLinkPolicy()
    {
        var old = Take("totem", "rrp_mode");   // The name of link_mode in corosync 1 and 2.
        if ((Take("totem", "link_mode") ?? old) is not { } mode || (mode == old && mode.Value == "none"))
            return null;
        if (mode.Value is "passive" or "active")
            return mode.Value;
        if (mode.Value == "rr")
            return "round-robin";
        Note(mode.Line, $"totem.{mode.Key}: {Quoted(mode)} is not passive, active or rr; the default (passive) applies");
        return null;
    }

    private List<int> ReadPriorities(Dictionary<int, CorosyncSection> interfaces, IReadOnlyList<int> links)
    {
        var entries = links.Select(link => interfaces.TryGetValue(link, out var section) ? Take(section, "knet_link_priority") : null).ToList();
        return entries.TrueForAll(static entry => entry is null)
            ? []
            : [.. entries.Select(entry => (int)Math.Max(1, Number(entry, "totem.interface.knet_link_priority", 0, PriorityMax, 1)))]; // corosync.conf(5): 0 is treated as 1
    }

    // Reports every entry that the import did not use, together with what replaces it.
    private void NoteTheRest()
    {
        foreach (var section in _root.All())
            foreach (var entry in section.Entries.Where(static entry => !entry.IsUsed))
            {
                var path = section.Path.Length == 0 ? entry.Key : $"{section.Path}.{entry.Key}";
                Note(entry.Line, $"{path}: {CorosyncKeys.ReasonOf(path)}");
            }
    }

    // Marks all entries with this key as used and returns the last one, which is the one that corosync applies.
    private CorosyncEntry? Take(string section, string key) => TakeLast(_root.All().Where(each => each.Path == section), key);

    private CorosyncEntry? Take(CorosyncSection section, string key) => TakeLast([section], key);

    private CorosyncEntry? TakeLast(IEnumerable<CorosyncSection> sections, string key)
    {
        CorosyncEntry? last = null;
        foreach (var entry in sections.SelectMany(static section => section.Entries).Where(entry => entry.Key == key).OrderBy(static entry => entry.Line))
        {
            if (last is not null)
                Note(last.Line, $"{key}: overridden by line {entry.Line}");
            entry.IsUsed = true;
            last = entry;
        }
        return last;
    }

    private bool IsOn(string section, string key) => Take(section, key) is { } entry && Number(entry, $"{section}.{key}", 0, 1, 0) == 1;

    private long Number(CorosyncEntry? entry, string path, long minimum, long maximum, long fallback)
    {
        if (entry is null)
            return fallback;
        if (long.TryParse(entry.Value, NumberStyles.None, CultureInfo.InvariantCulture, out var number) && number >= minimum && number <= maximum)
            return number;
        Mistake(entry.Line, $"{path} is {Quoted(entry)}, but must be a number from {minimum} to {maximum}");
        return fallback;
    }

    // Reports that a fallback name is used. A value with a trailing comment is an error instead: corosync treats the comment as part of the value, which the author did not intend.
    private void Tell(CorosyncEntry? entry, int line, string text) => _notes.Add(new ImportNote(line, entry is not null && HasComment(entry) ? NoteKind.Mistake : NoteKind.Information, text));

    private static bool HasComment(CorosyncEntry entry) => entry.Value.Contains('#', StringComparison.Ordinal);

    private static string Quoted(CorosyncEntry entry) => HasComment(entry) ? $"\"{entry.Value}\" (corosync does not support comments after a value)" : $"\"{entry.Value}\"";

    private static bool IsName(string text) => ConfigInitCommand.IsName(text);

    private void Note(int line, string text) => _notes.Add(new ImportNote(line, NoteKind.Information, text));

    private void Decide(int line, string text) => _notes.Add(new ImportNote(line, NoteKind.Decision, text));

    private void Differs(int line, string text) => _notes.Add(new ImportNote(line, NoteKind.Difference, text));

    private void Mistake(int line, string text) => _notes.Add(new ImportNote(line, NoteKind.Mistake, text));
}

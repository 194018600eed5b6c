using System.Text.RegularExpressions;

namespace Membership.Cli.Import.Corosync;

/// <summary>Resolves Pacemaker's fencing topology into the fencing levels of each node.</summary>
internal sealed class PacemakerTopology
{
    private static readonly TimeSpan RegexTimeout = TimeSpan.FromSeconds(1);

    private readonly Dictionary<string, List<PacemakerLevel>> _levelsByNode = new(StringComparer.Ordinal);
    private readonly IReadOnlyList<PacemakerLevel> _levels;
    private readonly List<ImportNote> _notes;

    /// <summary>Selects the levels that apply to each node. Errors are added to <paramref name="notes"/>.</summary>
    public PacemakerTopology(IReadOnlyList<ImportedNode> nodes, PacemakerFile file, PacemakerNodeMatcher names, List<ImportNote> notes)
    {
        (_levels, _notes) = (file.Levels, notes);
        var ids = file.Devices.Select(static device => device.Name).ToHashSet(StringComparer.Ordinal);
        foreach (var level in _levels.Where(level => level.Devices.Count == 0 || !level.Devices.All(ids.Contains)))
            Report(level, NoteKind.Mistake, "the level refers to a device that is not in the file; add the device, or correct the level");
        foreach (var node in nodes)
        {
            var matching = _levels.Where(level => Selects(level, node, names)).GroupBy(static level => level.Kind)
                .MinBy(static kind => kind.Key)?.ToList() ?? [];
            _levelsByNode[node.Name] = matching;
            if (matching is [{ Kind: not LevelTarget.Name } first, ..]
                && matching.Find(level => level.Target != first.Target) is { } second)
                Report(second, NoteKind.Mistake,
                    $"both {first.Target} and {second.Target} select {node.Name}; define that node's levels by node name");
        }
    }

    /// <summary>Returns the device ids of each of the node's levels, in level order. Empty if the node has no fencing topology.</summary>
    public List<List<string>> LevelsOf(ImportedNode node) =>
    [
        .. _levelsByNode[node.Name].GroupBy(static level => level.Index).OrderBy(static same => same.Key)
            .Select(static same => same.SelectMany(static level => level.Devices).Distinct().ToList()),
    ];

    /// <summary>Reports the levels that no node uses.</summary>
    /// <param name="usedWithoutTopology">The ids of the devices that fence a node that has no fencing topology.</param>
    public void ReportUnused(IReadOnlySet<string> usedWithoutTopology)
    {
        const string Unused = "the level matches no node in corosync.conf by name, pattern or attribute";
        var used = _levelsByNode.Values.SelectMany(static levels => levels).ToHashSet();
        foreach (var level in _levels.Where(level => !used.Contains(level)))
            if (level.Devices.Count > 1 && level.Devices.Any(usedWithoutTopology.Contains))
                Report(level, NoteKind.Mistake,
                    $"{Unused}, so a node would count as fenced when only one of its devices is off; correct the level's target, or delete the level");
            else
                Report(level, NoteKind.Decision, $"not imported: {Unused}, or more specific levels replace it");
    }

    private bool Selects(PacemakerLevel level, ImportedNode node, PacemakerNodeMatcher names) => level.Kind switch
    {
        LevelTarget.Name => names.Find(level.Target) == node,
        LevelTarget.Attribute => names.AttributesOf(node).Contains(level.Target),
        LevelTarget.Pattern => names.NameOf(node) is { } name && Matches(level, name),
        _ => true,
    };

    private bool Matches(PacemakerLevel level, string name)
    {
        const string Problem = "the level's pattern cannot be evaluated by the importer; define the levels by node name";
        if (level.Target.Contains("[:", StringComparison.Ordinal))   // .NET would misread a POSIX class like [[:digit:]]
            Report(level, NoteKind.Mistake, Problem);
        try
        {
            return Regex.IsMatch(name, level.Target, RegexOptions.CultureInvariant, RegexTimeout);
        }
        catch (Exception error) when (error is ArgumentException or RegexMatchTimeoutException)
        {
            Report(level, NoteKind.Mistake, Problem);
            return false;
        }
    }

    private void Report(PacemakerLevel level, NoteKind kind, string text)
    {
        var note = ImportNote.At(level.Origin, kind, $"{level.Origin.Text}: {text}");
        if (!_notes.Contains(note))
            _notes.Add(note);
    }
}

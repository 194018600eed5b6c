using System.Text.RegularExpressions;

namespace Membership.Import.Pacemaker;

/// <summary>Resolves Pacemaker's fencing topology into the fencing levels of each node.</summary>
internal sealed class PacemakerFencingTopology
{
    private static readonly TimeSpan RegexTimeout = TimeSpan.FromSeconds(1);

    private readonly Dictionary<string, List<PacemakerFencingLevel>> _levelsByNode = new(StringComparer.Ordinal);
    private readonly IReadOnlyList<PacemakerFencingLevel> _levels;
    private readonly List<ImportNote> _notes;

    /// <summary>Selects the levels that apply to each node. Errors are added to <paramref name="notes"/>.</summary>
    public PacemakerFencingTopology(
        IReadOnlyList<ImportedNode> nodes, PacemakerFile file, PacemakerNodeMatcher names, List<ImportNote> notes)
    {
        (_levels, _notes) = (file.FencingLevels, notes);
        var ids = file.FenceDevices.Select(static device => device.Name).ToHashSet(StringComparer.Ordinal);
        foreach (var level in _levels.Where(level => level.FenceDevices.Count == 0 || !level.FenceDevices.All(ids.Contains)))
            Report(
                level, ImportNoteSeverity.Mistake,
                "the level refers to a device that is not in the file; add the device, or correct the level");
        foreach (var node in nodes)
        {
            var matching = _levels.Where(level => LevelAppliesToNode(level, node, names)).GroupBy(static level => level.Kind)
                .MinBy(static kind => kind.Key)?.ToList() ?? [];
            _levelsByNode[node.Name] = matching;
            if (matching is [{ Kind: not FencingLevelTargetKind.Name } first, ..]
                && matching.Find(level => level.Target != first.Target) is { } second)
                Report(second, ImportNoteSeverity.Mistake,
                    $"both {first.Target} and {second.Target} select {node.Name}; define that node's levels by node name");
        }
    }

    /// <summary>Returns the device ids of each of the node's levels, in level order. Empty if the node has no fencing topology.</summary>
    public List<List<string>> GetLevelsForNode(ImportedNode node) =>
    [
        .. _levelsByNode[node.Name].GroupBy(static level => level.Index).OrderBy(static same => same.Key)
            .Select(static same => same.SelectMany(static level => level.FenceDevices).Distinct().ToList()),
    ];

    /// <summary>Reports the levels that no node uses.</summary>
    /// <param name="usedWithoutTopology">The ids of the devices that fence a node that has no fencing topology.</param>
    public void ReportUnusedLevels(IReadOnlySet<string> usedWithoutTopology)
    {
        const string Unused = "the level matches no node in corosync.conf by name, pattern or attribute";
        var used = _levelsByNode.Values.SelectMany(static levels => levels).ToHashSet();
        foreach (var level in _levels.Where(level => !used.Contains(level)))
            if (level.FenceDevices.Count > 1 && level.FenceDevices.Any(usedWithoutTopology.Contains))
                Report(level, ImportNoteSeverity.Mistake,
                    $"{Unused}, so a node would count as fenced when only one of its devices is off; correct the level's target, "
                    + $"or delete the level");
            else
                Report(level, ImportNoteSeverity.Decision, $"not imported: {Unused}, or more specific levels replace it");
    }

    private bool LevelAppliesToNode(PacemakerFencingLevel level, ImportedNode node, PacemakerNodeMatcher names) => level.Kind switch
    {
        FencingLevelTargetKind.Name => names.Find(level.Target) == node,
        FencingLevelTargetKind.Attribute => names.GetNodeAttributes(node).Contains(level.Target),
        FencingLevelTargetKind.Pattern => names.GetPacemakerName(node) is { } name && Matches(level, name),
        _ => true,
    };

    private bool Matches(PacemakerFencingLevel level, string name)
    {
        const string Problem = "the level's pattern cannot be evaluated by the importer; define the levels by node name";
        if (level.Target.Contains("[:", StringComparison.Ordinal))   // .NET would misread a POSIX class like [[:digit:]]
            Report(level, ImportNoteSeverity.Mistake, Problem);
        try
        {
            return Regex.IsMatch(name, level.Target, RegexOptions.CultureInvariant, RegexTimeout);
        }
        catch (Exception error) when (error is ArgumentException or RegexMatchTimeoutException)
        {
            Report(level, ImportNoteSeverity.Mistake, Problem);
            return false;
        }
    }

    private void Report(PacemakerFencingLevel level, ImportNoteSeverity kind, string text)
    {
        var note = ImportNote.At(level.Origin, kind, $"{level.Origin.Text}: {text}");
        if (!_notes.Contains(note))
            _notes.Add(note);
    }
}

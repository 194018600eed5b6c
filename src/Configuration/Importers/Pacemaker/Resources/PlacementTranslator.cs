namespace Membership.Import.Pacemaker.Resources;

/// <summary>Writes the placement keys of the imported drafts, and reports where the result can differ from Pacemaker's scores.</summary>
internal sealed class PlacementTranslator(ColocationForest forest, NodeCatalog nodes)
{
    private readonly List<ResourceDraft> _drafts = [.. forest.Trees.SelectMany(static tree => tree)];

    /// <summary>Adds the keys, and returns the drafts in file order, which decides who is served first.</summary>
    public List<ResourceDraft> Translate()
    {
        var startsAfter = _drafts.ToDictionary(static draft => draft, static draft => draft.StartsAfter);
        var follows = _drafts.ToDictionary(static draft => draft, static draft => draft.ColocatedWith);
        foreach (var tree in forest.Trees)
        {
            foreach (var draft in tree)
            {
                if (draft.HasRoles)
                    draft.Settings.Add(("copies", ImportedConfiguration.FormatList(nodes.Names.Where(draft.Scores.ContainsKey).ToList())));
                else if (draft.IsClone)
                    AddCopies(draft);
                else
                    AddOnly(draft);
                AddDependencies(draft, startsAfter, follows);
                AddSeparations(draft);
            }
            if (!tree[0].IsClone)
                PreferenceTranslator.Translate(tree, nodes);
        }
        return SortByPrecedence();
    }

    private void AddCopies(ResourceDraft draft)
    {
        var allowed = nodes.Names.Where(draft.Scores.ContainsKey).ToList();
        var attributes = FormatAttributeFilter(draft, allowed);
        draft.Settings.Add((
            "copies", allowed.Count == nodes.Names.Count || attributes is not null ? "all" : ImportedConfiguration.FormatList(allowed)));
        if (attributes is not null)
            draft.Settings.Add(("only", attributes));
    }

    private void AddOnly(ResourceDraft draft)
    {
        var allowed = nodes.Names.Where(draft.Scores.ContainsKey).ToList();
        var followed = draft.ColocatedWith.Where(static other => other.IsClone).Append(forest.GetLeader(draft)).OfType<ResourceDraft>();
        if (nodes.Names.Except(allowed).Any(node => followed.All(other => other.Scores.ContainsKey(node))))
            draft.Settings.Add(("only", FormatAttributeFilter(draft, allowed) ?? ImportedConfiguration.FormatList(allowed)));
    }

    // Returns a map if one attribute selects exactly the allowed nodes, so that the rule also applies to nodes that are added later.
    private string? FormatAttributeFilter(ResourceDraft draft, List<string> allowed)
    {
        if (allowed.Count == nodes.Names.Count || draft.RestrictingAttributes.ToList() is not [var attribute])
            return null;
        List<string> values = [.. allowed.Select(node => nodes.GetImported(node, attribute)).OfType<string>().Distinct()];
        return nodes.Names.Where(node => nodes.GetImported(node, attribute) is { } value && values.Contains(value)).SequenceEqual(allowed)
            ? ImportedConfiguration.FormatMap(
                [(attribute, values is [var only] ? ImportedConfiguration.Quote(only) : ImportedConfiguration.FormatList(values))])
            : null;
    }

    private void AddDependencies(
        ResourceDraft draft, Dictionary<ResourceDraft, List<ResourceDraft>> startsAfter,
        Dictionary<ResourceDraft, List<ResourceDraft>> follows)
    {
        // Pacemaker waits for all starting copies, but "after" for any one. The copy that matters is the local one, such as a mount.
        var local = draft.StartsAfter.Where(other => other.IsClone && draft.Scores.Keys.All(other.Scores.ContainsKey));
        var clones = draft.ColocatedWith.Where(static other => other.IsClone).Union(local).ToList();
        foreach (var clone in clones.Except(draft.ColocatedWith))
            draft.Report(ImportNoteSeverity.Difference,
                $"its order after the clone {clone.Name} becomes with_copy, so it needs the copy on its own node");
        var leader = forest.GetLeader(draft);
        if (leader is not null)
            draft.Settings.Add(("with", ImportedConfiguration.Quote(leader.Name)));
        AddNames(draft, "with_copy", clones);
        foreach (var other in clones.Append(leader).OfType<ResourceDraft>().Distinct())
            if (!draft.StartsAfter.Contains(other) && StartOrder.FindPath(startsAfter, draft, other) is null)
                draft.Report(ImportNoteSeverity.Difference,
                    $"now also starts after {other.Name} and stops before it, because colocation implies an order");
        if (leader is not null && StartOrder.FindPath(follows, draft, leader) is null
            && StartOrder.FindPath(follows, leader, draft) is null)
            draft.ReportPlacement(PlacementCauses.Colocation,
                $"now runs only with {leader.Name}, because both are colocated with a third resource and with names only one");

        var earlier = draft.StartsAfter.Except(forest.GetPathToHead(draft)).Except(clones).ToList();
        AddNames(draft, "after", earlier);
        if (earlier.Count > 0)
            draft.ReportPlacement(PlacementCauses.Order,
                $"after only delays its start; unlike with Pacemaker, "
                + $"it keeps running when {string.Join(" or ", earlier.Select(static each => each.Name))} stops");
    }

    private void AddSeparations(ResourceDraft draft)
    {
        // An active resource cannot name one that is commented out, so that one carries the constraint.
        AddNames(draft, "apart_from", draft.DisabledReason is null
            ? draft.Avoids.Where(static other => other is { Failure: null, DisabledReason: null })
            : draft.Avoids.Where(static other => other.Failure is null)
                .Concat(_drafts.Where(other => other.DisabledReason is null && other.Avoids.Contains(draft))));
        foreach (var other in draft.Avoids.Distinct())
            if (other.Failure is not null)
                draft.ReportPlacement(PlacementCauses.Omitted,
                    $"no longer avoids {other.Name}, which is not imported", ImportNoteSeverity.Decision);
            else
            {
                draft.ReportPlacement(PlacementCauses.Colocation,
                    $"takes a node that {other.Name} leaves free; Pacemaker also placed {other.Name} to suit it");
                other.ReportPlacement(PlacementCauses.Colocation,
                    $"chooses its node first; Pacemaker also weighed the preferences of {draft.Name}, which must avoid it");
            }
    }

    private static void AddNames(ResourceDraft draft, string key, IEnumerable<ResourceDraft> others)
    {
        if (others.Select(static other => other.Name).Distinct().ToList() is [_, ..] names)
            draft.Settings.Add((key, ImportedConfiguration.FormatList(names)));
    }

    // Higher priority comes first, but a resource comes after those that it avoids, because in Pacemaker they win.
    private List<ResourceDraft> SortByPrecedence()
    {
        List<ResourceDraft> sorted = [];
        HashSet<ResourceDraft> visited = [];
        foreach (var tree in forest.Trees.OrderByDescending(static tree => tree.Max(static draft => draft.GetMetaScore("priority"))))
            Visit(tree);
        return sorted;

        void Visit(List<ResourceDraft> tree)
        {
            if (!visited.Add(tree[0]))
                return;
            foreach (var other in tree.SelectMany(static draft => draft.Avoids).Where(static other => other.Failure is null))
                Visit(forest.GetTree(other));
            sorted.AddRange(tree);
        }
    }
}

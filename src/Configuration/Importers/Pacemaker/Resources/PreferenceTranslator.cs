namespace Membership.Import.Pacemaker.Resources;

/// <summary>Turns the scores and the stickiness of colocated resources into <c>prefer</c> and <c>failback</c> of the first one.</summary>
internal static class PreferenceTranslator
{
    /// <param name="tree">The colocated drafts, beginning with the head.</param>
    public static void Translate(List<ResourceDraft> tree, NodeCatalog nodes)
    {
        var head = tree[0];
        var active = head.DisabledReason is null ? tree.FindAll(static draft => draft.DisabledReason is null) : tree;
        foreach (var draft in tree.Where(static draft => draft.Probes.Count > 0))
            draft.Settings.Add(("probes", ImportedConfiguration.FormatList(draft.Probes.Distinct())));
        var common = DependencyResolver.GetCommonNodes(active);
        var tiers = nodes.Names.Where(common.Contains)
            .GroupBy(node => active.Select(draft => draft.Scores[node]).Aggregate(PacemakerValues.AddScores))
            .OrderByDescending(static tier => tier.Key)
            .ToList();
        foreach (var tier in tiers.Where(static tier => tier.Count() > 1))
        {
            head.Report(ImportNoteSeverity.Difference,
                $"no constraint ranks {string.Join(", ", tier)}, so it may start on another of them than "
                + "with Pacemaker, which balances the load differently");
            head.Notes[^1] = head.Notes[^1] with { Placement = new PlacementDifference(PlacementCauses.Tie, [head.Name], [.. tier]) };
        }
        if (tiers.Count < 2)
            return;

        // The last tier needs no entry, because every other node comes before it anyway.
        head.Settings.Add(("prefer", ImportedConfiguration.FormatList(tiers.SkipLast(1).SelectMany(static tier => tier))));
        var stickiness = active.Select(static draft => draft.GetMetaScore("resource-stickiness")).Aggregate(PacemakerValues.AddScores);
        bool Returns(int better, int current) => better > PacemakerValues.AddScores(current, stickiness);
        var failsBack = Returns(tiers[0].Key, tiers[1].Key);
        head.Settings.Add(("failback", failsBack ? "always" : "never"));
        if (failsBack
            ? tiers.Zip(tiers.Skip(1)).Any(pair => !Returns(pair.First.Key, pair.Second.Key))
            : Returns(tiers[0].Key, tiers[^1].Key))
            head.ReportPlacement(PlacementCauses.Stickiness,
                "its stickiness outweighs some of its location scores but not others; failback follows the two best nodes");
    }
}

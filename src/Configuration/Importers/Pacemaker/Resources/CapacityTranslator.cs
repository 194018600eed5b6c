namespace Membership.Import.Pacemaker.Resources;

/// <summary>Translates the utilization of resources to <c>needs</c>.</summary>
internal static class CapacityTranslator
{
    private const int NeedsMax = 8;

    /// <summary>
    /// Adds <c>needs</c> to a draft that already has its scores, or fails the draft if none of its nodes is large enough.
    /// </summary>
    public static void AddNeeds(ResourceDraft draft, NodeCatalog nodes, PacemakerClusterOptions options)
    {
        var utilization = draft.Definition.Utilization.Where(static each => NodeCatalog.ParseAmount(each.Value) != 0).ToList();
        if (utilization.Count == 0)
            return;
        if (!options.UsesCapacity)
            draft.Report(ImportNoteSeverity.Information,
                "its utilization is not imported, because placement-strategy is default and ignores it");
        else if (!draft.Scores.Keys.Any(node =>
            utilization.TrueForAll(need => NodeCatalog.ParseAmount(need.Value) <= nodes.GetCapacity(node, need.Key))))
            draft.Fail("its utilization is not a whole number, or exceeds the capacity of each node that it may run on");
        else if (utilization.Count > NeedsMax)
            draft.Fail($"it uses more than {NeedsMax} kinds of capacity");
        else if (draft.IsClone)
            draft.ReportPlacement(PlacementCauses.Capacity,
                "its utilization is not imported, because copies use no capacity; subtract it from has", ImportNoteSeverity.Decision);
        else
            draft.Settings.Add(("needs", ImportedConfiguration.FormatMap(
                utilization.Select(static need => (need.Key, $"{NodeCatalog.ParseAmount(need.Value)}")))));
    }

    /// <summary>
    /// Reports the resources for which capacity matters: those that may run on a node that cannot take all such resources.
    /// </summary>
    public static void ReportShortages(List<ResourceDraft> drafts, NodeCatalog nodes)
    {
        var needs =
            from draft in drafts
            where draft.DisabledReason is null
            from each in draft.Definition.Utilization
            let amount = (long)(NodeCatalog.ParseAmount(each.Value) ?? 0)
            where amount > 0
            group (Draft: draft, Amount: amount) by each.Key;
        foreach (var kind in needs)
        {
            long GetDemand(string node) => kind.Where(need => need.Draft.Scores.ContainsKey(node)).Sum(static need => need.Amount);
            var scarce = nodes.Names.Where(node => GetDemand(node) > nodes.GetCapacity(node, kind.Key)).ToList();
            foreach (var (draft, _) in kind.Where(need => !need.Draft.IsClone && scarce.Exists(need.Draft.Scores.ContainsKey)))
                draft.ReportPlacement(PlacementCauses.Capacity,
                    $"{kind.Key} can run short on {string.Join(", ", scarce)}. A running resource then keeps its share and the others "
                    + "are served in file order, while Pacemaker could displace a running resource");
        }
    }
}

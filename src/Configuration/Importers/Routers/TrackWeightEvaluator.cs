using Membership.Settings;

namespace Membership.Import.Routers;

/// <summary>Keeps the effect of keepalived's weights: a weight that could never move an address does not become a probe.</summary>
internal static class TrackWeightEvaluator
{
    private const int AddressOwnerPriority = VirtualRouter.OwnerPriority;

    /// <summary>Returns the probes of a router, and reports the effect of each weight.</summary>
    /// <param name="definitions">The router in the file of each node that is known. The first takes precedence.</param>
    /// <param name="all">The probes of all nodes.</param>
    public static List<ImportedProbe> SelectProbes(
        IReadOnlyList<VirtualRouter> definitions, IReadOnlyList<ImportedProbe> all, int nodeCount, List<ImportNote> notes)
    {
        var ranked = definitions.OrderByDescending(static router => router.HealthyPriority).ToList();
        int? gap = definitions.Count >= Math.Max(2, nodeCount) ? ranked[0].HealthyPriority - ranked[1].HealthyPriority : null;

        // Only the failures of the best node can move the address.
        var total = ranked.Where(router => router.HealthyPriority == ranked[0].HealthyPriority)
            .Max(static router => router.Probes.Sum(static probe => Math.Abs(probe.Weight)));
        var obstacle = ranked[0].Priority == AddressOwnerPriority ? $"keepalived ignores weights at priority {AddressOwnerPriority}"
            : gap is not null && !definitions.Any(static router => router.Preempts) ? "with nopreempt on all nodes, a weight moves nothing"
            : total <= gap ? $"the weights ({total}) do not exceed the difference in priority ({gap}), so they moved nothing"
            : null;
        foreach (var probe in all)
            notes.Add(probe.Weight == 0 ? DescribeRequired(probe)
                : obstacle is null ? DescribeEffect(probe, gap, nodeCount) : DescribeOmission(probe, obstacle));

        var kept = all.Where(probe => probe.Weight == 0 || obstacle is null).ToList();
        foreach (var probe in kept.Skip(ConfigurationLimits.HealthCommandsMax))
            notes.Add(CreateNote(
                probe, ImportNoteSeverity.Decision,
                $"not imported; a resource has at most {ConfigurationLimits.HealthCommandsMax} probes"));
        var mustCompare = kept.Count(static probe => probe.Weight != 0) > 1;
        return
        [
            .. kept.Take(ConfigurationLimits.HealthCommandsMax).Select(probe => !mustCompare ? probe
                : probe with { Penalty = Math.Abs(probe.Weight), Tolerance = gap ?? 0 }),
        ];
    }

    /// <summary>Returns the note for a weighted entry that had no effect on the placement.</summary>
    public static ImportNote DescribeOmission(ImportedProbe probe, string reason) => CreateNote(
        probe, ImportNoteSeverity.Decision,
        $"not imported, because {reason}. If its failure should move the address, or if it must still run, add "
        + $"probes: {ImportedProbe.FormatList([probe])}");

    private static ImportNote DescribeRequired(ImportedProbe probe) => CreateNote(
        probe, ImportNoteSeverity.Difference,
        "becomes a required probe, so a node has no address while it fails there, as before. "
        + "If its program is missing or not executable, it fails too, whereas keepalived ignored it");

    private static ImportNote DescribeEffect(ImportedProbe probe, int? gap, int nodeCount) => CreateNote(
        probe, ImportNoteSeverity.Difference,
        $"weight {probe.Weight} becomes a probe: 5 s after it has failed, the address moves to a node where it succeeds. "
        + "If it fails on all nodes, the address stays. "
        + (gap is null
            ? "keepalived did that only if the weight exceeded the difference in priority; specify every node's file to have that checked"
            : Math.Abs(probe.Weight) > gap ? "Its failure alone is enough, as under keepalived"
            : $"As under keepalived, it moves only together with other failures, because the priorities differ by {gap}")
        + (nodeCount > 2 ? ". Unlike under keepalived, the address also moves to a node with a much lower priority" : ""));

    private static ImportNote CreateNote(ImportedProbe probe, ImportNoteSeverity kind, string text) =>
        ImportNote.At(probe.Origin, kind, $"{probe.Origin.Text}: {text}");
}

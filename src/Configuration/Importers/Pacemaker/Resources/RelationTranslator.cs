namespace Membership.Import.Pacemaker.Resources;

/// <summary>Expands colocation and ordering constraints, including resource sets, into relations between two drafts.</summary>
internal sealed class RelationTranslator(DraftCatalog catalog)
{
    /// <summary>The limit for the pairs of all constraints together. Two sets relate each member of one to each of the other.</summary>
    private const int PairsMax = 20_000;

    private int _pairs;

    /// <summary>Applies a colocation constraint.</summary>
    public void ApplyColocation(PacemakerConstraint constraint)
    {
        var sets = constraint.Sets.Select(set => (Set: set, Units: FindUnits(set))).ToList();
        var score = constraint.Attributes.GetValueOrDefault("score");
        foreach (var (set, units) in sets.Where(static each => IsChain(each.Set)))
        {
            var isApart = PacemakerValues.ParseScore(set.Score ?? score) < 0;
            for (var index = 1; index < units.Count; index++)
                Relate(constraint, [units[index]], units[(isApart ? 0 : index - 1)..index],
                    (dependent, primary) => Colocate(constraint, set.Score ?? score, dependent, primary, set.Qualifier, set.Qualifier));
        }
        foreach (var (first, next) in sets.Zip(sets.Skip(1)))
            Relate(constraint,
                IsChain(first.Set) ? [.. first.Units.Take(1)] : first.Units, IsChain(next.Set) ? [.. next.Units.TakeLast(1)] : next.Units,
                (dependent, primary) => Colocate(constraint, score, dependent, primary, first.Set.Qualifier, next.Set.Qualifier));
    }

    /// <summary>Applies an ordering constraint.</summary>
    public void ApplyOrder(PacemakerConstraint constraint)
    {
        var sets = constraint.Sets.Select(set => (Set: set, Units: FindUnits(set))).ToList();
        foreach (var (set, units) in sets.Where(static each => IsChain(each.Set)))
            foreach (var (first, then) in units.Zip(units.Skip(1)))
                Relate(constraint, [then], [first], (_, _) => Order(constraint, first, set.Qualifier, then, set.Qualifier));
        foreach (var (first, next) in sets.Zip(sets.Skip(1)))
        {
            Relate(constraint,
                IsChain(next.Set) ? [.. next.Units.Take(1)] : next.Units, IsChain(first.Set) ? [.. first.Units.TakeLast(1)] : first.Units,
                (then, earlier) => Order(constraint, earlier, first.Set.Qualifier, then, next.Set.Qualifier));
            if (!first.Set.RequiresAll && first.Units.Count > 1)
                foreach (var then in next.Units)
                    then[0].ReportPlacement(PlacementCauses.Order,
                        $"waits for all resources of the previous set of order {constraint.Id}, because require-all=false is not imported",
                        ImportNoteSeverity.Decision);
        }
    }

    // A single id may be a tag or a template, whose resources are not ordered among themselves.
    private static bool IsChain(PacemakerResourceSet set) => set is { IsSequential: true, Resources.Count: > 1 };

    private List<List<ResourceDraft>> FindUnits(PacemakerResourceSet set) => [.. set.Resources.Distinct().SelectMany(catalog.FindUnits)];

    private void Relate(
        PacemakerConstraint constraint, List<List<ResourceDraft>> dependents, List<List<ResourceDraft>> others,
        Action<List<ResourceDraft>, List<ResourceDraft>> relate)
    {
        foreach (var dependent in dependents)
        {
            if ((_pairs = Math.Min(_pairs + others.Count, PairsMax + 1)) > PairsMax)
                dependent[0].Fail($"with {constraint.Origin.Text}, the constraints relate more than {PairsMax} pairs of resources");
            else
                foreach (var other in others.Where(other => !other.Contains(dependent[0])))
                    relate(dependent, other);
        }
    }

    // A group follows with its first member, and leads with its last one, which runs only if all others do.
    private static void Colocate(
        PacemakerConstraint constraint, string? scoreText, List<ResourceDraft> dependents, List<ResourceDraft> primaries,
        string dependentRole, string role)
    {
        var (dependent, primary, name) = (dependents[0], primaries[^1], constraint.Origin.Text);
        if (PacemakerValues.ParseScore(scoreText ?? "0") is not { } score)
            dependent.Fail($"{name} has no valid score");
        else if (score > 0 && PacemakerValues.IsPromoted(role) && primary.HasRoles && dependent is { IsClone: false, HasRoles: false })
            dependent.ColocatedWith.Add(primary);   // Even with a finite score, it is meant to follow the role.
        else if (Math.Abs(score) < PacemakerValues.Infinity)
        {
            foreach (var draft in (ResourceDraft[])[dependent, primary])
                draft.ReportPlacement(PlacementCauses.Constraint,
                    $"{name} is not imported, because its score is finite; use with or apart_from if it should be mandatory",
                    ImportNoteSeverity.Decision);
        }
        else if (constraint.Attributes.GetValueOrDefault("node-attribute", "#uname") != "#uname")
            dependent.Fail($"{name} compares a node attribute, and resources can only be colocated on one node");
        else if (primary.HasRoles && !PacemakerValues.IsPromoted(role))
            dependent.Fail($"{name} is about other copies of {primary.Name} than the primary");
        else if (dependent.HasRoles && !PacemakerValues.IsPromoted(dependentRole) && !primary.IsClone)
            dependent.Fail($"{name} is about other copies than its primary");
        else if (score < 0 && (dependent.IsClone || primary.IsClone))
            dependent.Fail($"{name} keeps it apart from {primary.Name}, and apart_from cannot be used with a clone");
        else if (score < 0)
            dependent.Avoids.Add(primaries[0]);
        else if (dependent.IsClone && !primary.IsClone)
            dependent.Fail($"{name} makes a clone follow {primary.Name}, which is not a clone");
        else
            dependent.ColocatedWith.Add(primary);
    }

    private static void Order(
        PacemakerConstraint constraint, List<ResourceDraft> first, string firstAction, List<ResourceDraft> then, string thenAction)
    {
        static bool IsStop(string action) => action is "stop" or "demote";

        var kind = constraint.Attributes.GetValueOrDefault("kind")?.ToLowerInvariant()
            ?? (PacemakerValues.ParseScore(constraint.Attributes.GetValueOrDefault("score")) == 0 ? "optional" : "mandatory");
        var isSymmetrical = !PacemakerValues.IsFalse(constraint.Attributes.GetValueOrDefault("symmetrical"));
        if (IsStop(firstAction) && IsStop(thenAction) && isSymmetrical)
            (first, then, firstAction, thenAction) = (then, first, "start", "start");
        var name = constraint.Origin.Text;
        if (kind != "mandatory")
            then[0].Report(ImportNoteSeverity.Difference,
                $"{name} is not imported, because it is not mandatory: the resources start independently");
        else if (IsStop(firstAction) || IsStop(thenAction))
            then[0].Report(ImportNoteSeverity.Decision,
                $"{name} is not imported, because it orders a stop other than in reverse of the start");
        // Interleaved clones wait only for the copy on their own node.
        else if (first[^1].IsClone && then[0].IsClone && PacemakerValues.IsTrue(then[0].GetMeta("interleave")))
        {
            then[0].ColocatedWith.Add(first[^1]);
            then[0].StartsAfter.Add(first[^1]);
        }
        else
            then[0].StartsAfter.Add(first[^1]);
    }
}

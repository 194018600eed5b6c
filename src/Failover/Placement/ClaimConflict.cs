using Membership.ResourceTypes;

namespace Membership.Failover;

/// <summary>Two configured resources that occupy the same thing, so that one of them can keep the other from starting.</summary>
/// <param name="First">The name of the one that comes first in the file.</param>
/// <param name="Second">The name of the other.</param>
/// <param name="Claim">The first claim that they have in common.</param>
public sealed record ClaimConflict(string First, string Second, ResourceClaim Claim)
{
    /// <summary>The error for a configuration file, to follow the key <c>resources</c>.</summary>
    public string Text =>
        $"has {First} and {Second}, which use the same {Claim.Noun}. Neither would start while the other runs. "
        + "Correct or remove one of them.";

    /// <summary>Returns the conflicts that the settings show.</summary>
    public static IReadOnlyList<ClaimConflict> FindAll(IEnumerable<ResourceSpec> resources) =>
        FindAll([.. resources.Select(static spec => (spec, spec.ListClaims()))]);

    /// <summary>Returns at most one conflict for each resource, with a resource before it.</summary>
    /// <param name="instances">The instances in the order of the file, each with its claims.</param>
    public static IReadOnlyList<ClaimConflict> FindAll(IReadOnlyList<(ResourceSpec Spec, IReadOnlyList<ResourceClaim> Claims)> instances)
    {
        var specs = instances.Select(static each => each.Spec).ToLookup(static spec => spec.ConfiguredName);
        Dictionary<ResourceClaim, List<ResourceSpec>> claimants = [];
        List<ClaimConflict> conflicts = [];
        foreach (var (spec, claims) in instances)
        {
            foreach (var claim in claims.Where(static claim => claim.Scope != ClaimScope.Succession))
            {
                var earlier = claimants.TryGetValue(claim, out var known) ? known : claimants[claim] = [];
                if (earlier.Find(other => Conflict(other, spec, claim.Scope) && !AreRelated(other, spec)) is { } first)
                    conflicts.Add(new ClaimConflict(first.ConfiguredName, spec.ConfiguredName, claim));
                earlier.Add(spec);
            }
        }

        return [.. conflicts.DistinctBy(static conflict => conflict.Second)];

        bool AreRelated(ResourceSpec one, ResourceSpec other) =>
            StandsOn(one.ConfiguredName, other.ConfiguredName, ListSupports)
            || StandsOn(other.ConfiguredName, one.ConfiguredName, ListSupports);

        IEnumerable<string> ListSupports(string name) => specs[name].SelectMany(static spec => spec.Supports);
    }

    /// <summary>Returns true if a resource is the other one, or stands on it directly or through others.</summary>
    internal static bool StandsOn(string resource, string support, Func<string, IEnumerable<string>> listSupports)
    {
        HashSet<string> seen = [resource];
        for (var open = new Queue<string>([resource]); open.TryDequeue(out var next);)
        {
            if (next == support) return true;
            foreach (var name in listSupports(next).Where(seen.Add)) open.Enqueue(name);
        }

        return false;
    }

    /// <summary>Returns true if two instances exclude each other although they are on different nodes.</summary>
    internal static bool SpansNodes(ClaimScope scope, bool isEitherExclusive, bool mayShareNode) => scope switch
    {
        ClaimScope.Succession => isEitherExclusive || mayShareNode,
        ClaimScope.Service => isEitherExclusive && mayShareNode,
        ClaimScope.Storage => isEitherExclusive,
        _ => scope == ClaimScope.Cluster,
    };

    private static bool Conflict(ResourceSpec one, ResourceSpec other, ClaimScope scope)
    {
        if (one.ConfiguredName == other.ConfiguredName) return false;
        var mayShareNode = one.Only.Count == 0 || one.Only.Any(other.MayRunOn);
        return SpansNodes(scope, one.Exclusive || other.Exclusive, mayShareNode)
            || (mayShareNode && !one.ApartFrom.Contains(other.Name) && !other.ApartFrom.Contains(one.Name));
    }
}

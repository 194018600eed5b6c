using Membership.Links;
using Membership.ResourceTypes;

namespace Membership.Failover.Activity;

/// <summary>Another resource's instance with a claim that a new grant would need.</summary>
/// <param name="Instance">The other instance.</param>
/// <param name="Claim">The common claim.</param>
/// <param name="SpansNodes">The two exclude each other also on different nodes.</param>
/// <param name="IsExclusive">One of the two is exclusive.</param>
internal readonly record struct Rival(InstanceActivity Instance, ResourceClaim Claim, bool SpansNodes, bool IsExclusive)
{
    /// <summary>Returns true if this grant of the rival occupies the claim where it matters to a grant on the node.</summary>
    public bool Blocks(in Grant grant, NodeId node) =>
        grant.Phase != GrantPhase.Reserved && (SpansNodes || grant.Node == node)
        && (Instance.IsOutdated(grant) && Instance.Earlier is { } earlier ? earlier.Has(Claim) : HasCurrentClaim);

    /// <summary>Returns true if this doubt of the rival would block a grant on the node, were it the instance's own.</summary>
    public bool Blocks(in Doubt doubt, NodeId node) =>
        (SpansNodes || doubt.Node == node) && SafetyRule.Blocks(doubt, IsExclusive, node)
        && (HasCurrentClaim || (doubt.IsAboutGrant && Instance.Earlier?.Has(Claim) == true));

    private bool HasCurrentClaim => (Instance.IsRemoved || Claim.Scope != ClaimScope.Succession) && Instance.Has(Claim);
}

/// <summary>Finds the other instances that may be the same service or use the same thing as a given one.</summary>
internal static class Rivals
{
    /// <summary>Returns the instances with a common claim, whether or not they are active.</summary>
    public static IEnumerable<Rival> ListByClaim(ActivityTable table, InstanceActivity instance)
    {
        if (table.Claims.IsEmpty) return [];
        var awaitsFirstGrant = instance.IsNew || instance.LastGrantNumber <= instance.OutdatedThrough;
        return
            from claim in instance.Traits.Claims.Concat(instance.ResolvedClaims)
            where awaitsFirstGrant || claim.Scope != ClaimScope.Succession
            from other in table.Claims.Find(claim)
            where other.Resource != instance.Resource && !AreStacked(table, instance, other)
            let isExclusive = instance.Traits.IsExclusive || other.Traits.IsExclusive || other.Earlier is { IsExclusive: true }
            let mayShareNode = instance.Traits.Only.Count == 0 || instance.Traits.Only.Any(other.Traits.MayRunOn)
            select new Rival(other, claim, ClaimConflict.SpansNodes(claim.Scope, isExclusive, mayShareNode), isExclusive);
    }

    /// <summary>
    /// Returns the removed or redefined instances that may still be running and that a new exclusive instance may be under another name.
    /// Claims cannot tell that, for example when a process becomes a script.
    /// </summary>
    public static IEnumerable<InstanceActivity> ListPredecessors(ActivityTable table, InstanceActivity instance)
    {
        if (instance.Traits is not { IsExclusive: true, RenameKey: { } key }) return [];
        if (!instance.IsNew)
        {
            // New settings may make it the service that a removed instance of its type still is.
            return instance.LastGrantNumber <= instance.OutdatedThrough
                ? table.RemovedInstances.Where(other => other != instance && other.Traits.RenameKey == key
                    && other is { MayBeGranted: true, IsForgotten: false, Traits.IsExclusive: true })
                : [];
        }

        return table.Claims.Replaced.Where(other => other != instance && other is { MayBeGranted: true, Traits.RenameKey: { } otherKey }
            && (other.IsRemoved
                ? !other.IsForgotten && (other.Traits.IsExclusive || other.Earlier is { IsExclusive: true } || otherKey == key)
                : other.Earlier is { IsExclusive: true } earlier && (earlier.MayBeRenamed || !other.IsHeld)));
    }

    /// <summary>A mount on a replicated device, for example, may share a claim with it. An earlier form stands on nothing new.</summary>
    private static bool AreStacked(ActivityTable table, InstanceActivity one, InstanceActivity other)
    {
        return !other.IsReplaced
            && (ClaimConflict.StandsOn(one.Resource, other.Resource, ListSupports)
                || ClaimConflict.StandsOn(other.Resource, one.Resource, ListSupports));

        IEnumerable<string> ListSupports(string resource) =>
            table.Instances.Where(each => !each.IsRemoved && each.Resource == resource).SelectMany(static each => each.Traits.Supports);
    }
}

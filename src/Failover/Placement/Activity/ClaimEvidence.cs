using Membership.Links;
using Membership.ResourceTypes;

namespace Membership.Failover.Activity;

/// <summary>Keeps track of what each instance occupies, under its current definition and under the one that may still be running.</summary>
internal static class ClaimEvidence
{
    /// <summary>A keeper has resolved the claims of a grant. It starts nothing until a later grant has been made with them.</summary>
    public static void OnResolved(
        ActivityTable table, InstanceActivity instance, NodeId node, ulong number, IReadOnlyList<ResourceClaim> claims)
    {
        if (instance.FindGrant(node) is not { } grant || grant.Number != number) return;
        if (instance.IsOutdated(grant))
            instance.Earlier = (instance.Earlier ?? new([], [], grant.IsExclusiveInKeeper, null)) with { ResolvedClaims = claims };
        else instance.ResolvedClaims = claims;
        table.OnClaimsChanged();
    }

    /// <summary>Returns the resolved claims of a grant, or of the next grant.</summary>
    public static IReadOnlyList<ResourceClaim> GetResolved(InstanceActivity instance, Grant? grant) =>
        grant is { } known && instance.IsOutdated(known) ? instance.Earlier?.ResolvedClaims ?? [] : instance.ResolvedClaims;

    /// <summary>Has the next start resolve the claims again, because a path may lead to another disk now.</summary>
    public static void ForgetResolved(InstanceActivity instance)
    {
        if (!instance.MayBeGranted) instance.ResolvedClaims = [];
    }

    /// <summary>Records that the instance, which has its new traits, had these before. Returns true if the change is a rollback.</summary>
    public static bool OnRedefined(InstanceActivity instance, InstanceTraits before)
    {
        if (instance is { Traits.Definition: { } definition, Earlier: { OutdatedThrough: { } through } earlier } && earlier.Has(definition))
        {
            (instance.OutdatedThrough, instance.ResolvedClaims, instance.Earlier) = (through, earlier.ResolvedClaims, null);
            instance.IsNew &= !instance.MayBeGranted;
            return true;
        }

        if (instance.MayBeGranted)
            instance.Earlier ??= new(before.Claims, instance.ResolvedClaims, before.IsExclusive, instance.OutdatedThrough);
        instance.ResolvedClaims = [];
        instance.IsNew |= instance.Traits.RenameKey != before.RenameKey;
        return false;
    }

    /// <summary>Drops the earlier definitions of which nothing can be left.</summary>
    public static void DropEndedDefinitions(ActivityTable table)
    {
        foreach (var instance in table.Claims.Replaced.Where(static each => each is { Earlier: not null, MayBeGranted: false }))
        {
            instance.Earlier = null;
            table.OnClaimsChanged();
        }
    }
}

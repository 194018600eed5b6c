using Membership.ResourceTypes;

namespace Membership.Failover.Activity;

/// <summary>The definition under which a redefined instance may still be running.</summary>
/// <param name="Claims">The claims of its settings.</param>
/// <param name="ResolvedClaims">The claims that its keeper has resolved.</param>
/// <param name="IsExclusive">The instance was exclusive then.</param>
/// <param name="OutdatedThrough">
/// The value of <see cref="InstanceActivity.OutdatedThrough"/> under that definition, to which a rollback returns; null if a grant for
/// yet another definition may have turned up since.
/// </param>
internal sealed record EarlierDefinition(
    IReadOnlyList<ResourceClaim> Claims, IReadOnlyList<ResourceClaim> ResolvedClaims, bool IsExclusive, ulong? OutdatedThrough)
{
    /// <summary>An exclusive instance added since may be this service under a new name. It waits even during a hold.</summary>
    public bool MayBeRenamed { get; init; }

    public bool Has(ResourceClaim claim) => Claims.Contains(claim) || ResolvedClaims.Contains(claim);
}

using Membership.ResourceTypes;

namespace Membership.Failover.Activity;

/// <summary>Finds the instances that share a claim. It has only the claims of several resources, so it is usually empty.</summary>
/// <remarks>It may list an instance that has lost a claim since, but must be built again when an instance gains one.</remarks>
internal sealed class ClaimIndex
{
    private readonly Dictionary<ResourceClaim, List<InstanceActivity>> _claimants = [];

    public ClaimIndex(IReadOnlyCollection<InstanceActivity> instances)
    {
        Dictionary<ResourceClaim, List<InstanceActivity>> all = [];
        foreach (var instance in instances)
        {
            var current = instance.Traits.Claims.Concat(instance.ResolvedClaims);
            foreach (var claim in current.Where(claim => instance.IsRemoved || claim.Scope != ClaimScope.Succession)) Add(claim, instance);
            if (instance.Earlier is not { } earlier) continue;
            foreach (var claim in earlier.Claims.Concat(earlier.ResolvedClaims)) Add(claim, instance);
        }

        foreach (var (claim, claimants) in all)
        {
            if (claim.Scope == ClaimScope.Succession || claimants.Exists(other => other.Resource != claimants[0].Resource))
                _claimants.Add(claim, claimants);
        }

        Replaced = [.. instances.Where(static instance => instance.IsReplaced)];

        void Add(ResourceClaim claim, InstanceActivity instance) =>
            (all.TryGetValue(claim, out var known) ? known : all[claim] = []).Add(instance);
    }

    public bool IsEmpty => _claimants.Count == 0;

    /// <summary>The instances that were removed or redefined, ordered by name.</summary>
    public IReadOnlyList<InstanceActivity> Replaced { get; }

    /// <summary>Returns the instances with the claim, ordered by name. For a claim of succession, only replaced instances count.</summary>
    public IReadOnlyList<InstanceActivity> Find(ResourceClaim claim) => _claimants.GetValueOrDefault(claim) ?? [];
}

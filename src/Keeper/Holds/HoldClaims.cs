using Membership.Keeper.Resources;

namespace Membership.Keeper.Holds;

/// <summary>Resolves what one hold occupies, and tells whether the cluster has accepted that.</summary>
/// <param name="accepted">The claims in the start command.</param>
/// <param name="onResolved">Reports <see cref="List"/> to the daemon.</param>
internal sealed class HoldClaims(IResource resource, IReadOnlyList<string>? accepted, Action onResolved)
{
    private volatile IReadOnlyList<ResourceClaim>? _resolved = resource.ResolvesClaims ? null : [];

    public bool AreUnknown => _resolved is null;

    /// <summary>Returns the claims, or null while they are unknown. A renamed resource also keeps the instance name of its start.</summary>
    public IReadOnlyList<string>? List(HoldRecord record)
    {
        if (_resolved is not { } resolved || (!resource.ResolvesClaims && record.StartedAs is null)) return null;
        var former = record.StartedAs is { } first
            ? ResourceDescriptor.Named(record.Type).ListClaims(first.Name.Split('@')[0], record.Settings)
            : [];
        return [.. resolved.Concat(former.Where(static each => each.Kind == ClaimKind.InstanceName)).Select(static each => $"{each}")];
    }

    /// <summary>Resolves and reports the claims. Returns true if the start command has accepted them all.</summary>
    /// <exception cref="ResourceException">The host gives no answer.</exception>
    public async Task<bool> ResolveAsync(CancellationToken cancellationToken)
    {
        var resolved = _resolved = await resource.ResolveClaimsAsync(cancellationToken);
        onResolved();
        return resolved.All(claim => accepted?.Contains(claim.ToString()) == true);
    }
}

using Membership.ResourceTypes;

namespace Membership.Failover;

/// <summary>The conditions under which the keeper may carry out a grant. The default value has none.</summary>
/// <param name="AcceptedClaims">
/// The claims that the safety rule has seen. If the keeper resolves any other, it reports them and ends the run without having changed
/// anything. Null to start without that check.
/// </param>
/// <param name="ContinuedNumber">
/// If not 0, the keeper starts nothing, and gives the new name and number to the running resource with this start number.
/// </param>
public readonly record struct StartOptions(IReadOnlyList<ResourceClaim>? AcceptedClaims, ulong ContinuedNumber);

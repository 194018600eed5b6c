namespace Membership.Failover;

/// <summary>A request to the keeper to find out which of these resources are running on this host although it does not hold them.</summary>
/// <param name="Number">The request id, which the result repeats.</param>
/// <param name="Resources">The resources to probe.</param>
public sealed record ActivityProbe(ulong Number, IReadOnlyList<ResourceSpec> Resources);

/// <summary>
/// The result of an <see cref="ActivityProbe"/>. A resource that is in neither list was not covered: its probe failed or timed out, or the
/// keeper held it at some time during the probe.
/// </summary>
/// <param name="Number">The id of the request.</param>
/// <param name="Inactive">The resources that are certainly not running, including those that are not installed.</param>
/// <param name="Active">The resources that are running.</param>
public sealed record ActivityProbeResult(ulong Number, IReadOnlyList<string> Inactive, IReadOnlyList<string> Active);

namespace Membership.Failover;

/// <summary>
/// The result of a <see cref="KeeperCommand.Scan"/>. A resource that is in neither list was not covered: its probe failed or timed out, or
/// the keeper held it at some time during the probe.
/// </summary>
/// <param name="Number">The id of the request.</param>
/// <param name="Inactive">The resources that are certainly not running, including those that are not installed.</param>
/// <param name="Active">The resources that are running.</param>
public sealed record ActivityProbeResult(ulong Number, IReadOnlyList<string> Inactive, IReadOnlyList<string> Active);

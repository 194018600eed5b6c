namespace Membership.KeeperContract;

/// <summary>The unit of a <c>systemd</c> resource or of a mount point, as it concerns one node.</summary>
/// <param name="Unit">The unit's name in the configuration.</param>
/// <param name="IsExclusive">The unit must never run on two nodes at once, so only the cluster may start it.</param>
/// <param name="MayRunHere">False on a node that the resource's <c>only</c> excludes.</param>
public sealed record ClusterUnit(string Unit, bool IsExclusive, bool MayRunHere);

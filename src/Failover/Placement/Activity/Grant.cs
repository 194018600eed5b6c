using Membership.Links;
using Membership.Replication;

namespace Membership.Failover.Activity;

/// <summary>The permission for one member to run one instance.</summary>
/// <param name="Node">The member.</param>
/// <param name="Number">Identifies the grant. A later grant of the same instance has a higher number.</param>
/// <param name="Phase">How far the start or stop has come.</param>
/// <param name="IsExclusiveInKeeper">
/// The keeper treats the instance as exclusive, so it stops feeding the watchdog if the instance outlives the lease.
/// </param>
internal readonly record struct Grant(NodeId Node, ulong Number, GrantPhase Phase, bool IsExclusiveInKeeper)
{
    /// <summary>The position at which the grant was made; null if a keeper already had it when the table learned of it.</summary>
    public LogPosition? GrantedAt { get; init; }

    /// <summary>The keeper has run the instance under this grant, so it also stops whatever copy is on its host.</summary>
    public bool HasRun { get; init; }

    /// <summary>Another grant of the instance prevails. This one is left over from an earlier view and must stop.</summary>
    public bool IsSuperseded { get; init; }

    /// <summary>The stop has failed, and the node's configuration asks for the node to be fenced in that case.</summary>
    public bool RequestsFencing { get; init; }

    /// <summary>How long the keeper may let the instance outlast the lease.</summary>
    public LeaseExpiryTerms Terms { get; init; }

    /// <summary>The number of the running grant of another name that this one takes over; 0 for a start. It lasts for one view.</summary>
    public ulong ContinuedNumber { get; init; }

    public bool IsStopping => Phase is GrantPhase.Stopping or GrantPhase.StopFailed;
}

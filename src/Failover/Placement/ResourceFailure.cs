namespace Membership.Failover;

/// <summary>The failures of a resource on one node since that node's daemon started or an operator cleared them.</summary>
/// <param name="Incarnation">The incarnation of that node's daemon.</param>
/// <param name="Count">The number of failures.</param>
/// <param name="Reason">The keeper's description of the last failure. It is only displayed.</param>
/// <param name="Kind">The kind of the last failure; null if the keeper has reported none.</param>
public sealed record ResourceFailure(ulong Incarnation, int Count, string Reason, RunFailureKind? Kind = null)
{
    /// <summary>Returns true if the resource is not restarted on that node, so that other nodes are tried first.</summary>
    public bool IsFinalFor(ResourceSpec spec) => Count > spec.Restarts || Kind == RunFailureKind.ServiceDown;
}

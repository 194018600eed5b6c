using Membership.KeeperContract;

namespace Membership.Supervision;

/// <summary>Why a run ends, and how long its stop may take.</summary>
/// <param name="Failure">Null if the end is no failure.</param>
/// <param name="Reason">The explanation for the operator.</param>
/// <param name="Timeout">The time allowed for a graceful stop before the resource is killed.</param>
/// <param name="LeaseEnded">The expiry of the lease or of the grace has triggered the stop.</param>
public sealed record StopCause(RunFailureKind? Failure, string Reason, TimeSpan Timeout, bool LeaseEnded = false)
{
    /// <summary>The resource itself has failed, so there may be more to find out about the reason.</summary>
    public bool IsResourceFailure => Failure is not null && !LeaseEnded;
}

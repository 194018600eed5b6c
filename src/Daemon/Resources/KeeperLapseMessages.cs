using System.Diagnostics;
using Membership.Failover;
using Membership.KeeperContract;

namespace Membership.Daemon.Resources;

/// <summary>Converts the policy for an expired lease between the node's type and the keeper's.</summary>
internal static class KeeperLapseMessages
{
    public static LeaseExpiryPolicy Convert(LapsePolicy policy) => new(
        policy.Action switch
        {
            LapseAction.Stop => LeaseExpiryAction.Stop,
            LapseAction.Silence => LeaseExpiryAction.Silence,
            LapseAction.Freeze => LeaseExpiryAction.Freeze,
            LapseAction.Run => LeaseExpiryAction.Run,
            _ => throw new UnreachableException($"lapse action {policy.Action}"),
        },
        (long?)policy.Grace?.TotalMilliseconds, policy.IsGuarded, policy.StandsOn)
    {
        CarrierGraceMs = (long)policy.CarrierGrace.TotalMilliseconds,
    };

    public static LapsePolicy Convert(LeaseExpiryPolicy? policy) => policy is null ? LapsePolicy.Stop : new(
        policy.Action switch
        {
            LeaseExpiryAction.Stop => LapseAction.Stop,
            LeaseExpiryAction.Silence => LapseAction.Silence,
            LeaseExpiryAction.Freeze => LapseAction.Freeze,
            LeaseExpiryAction.Run => LapseAction.Run,
            _ => throw new UnreachableException($"lease expiry action {policy.Action}"),
        },
        policy.GraceMs is { } grace ? TimeSpan.FromMilliseconds(grace) : null, policy.Guarded, policy.StandsOn)
    {
        CarrierGrace = TimeSpan.FromMilliseconds(policy.CarrierGraceMs),
    };
}

namespace Membership.Failover.Local;

/// <summary>Typed forms of <see cref="IFailoverEffects"/> calls.</summary>
internal static class FailoverEffectsExtensions
{
    public static void Submit(this IFailoverEffects effects, Operation operation) => effects.SubmitOperation(operation.ToBytes());
}

namespace Membership.Failover.Local;

/// <summary>Typed forms of <see cref="IFailoverEffects"/> calls.</summary>
internal static class FailoverEffectsExtensions
{
    public static void Submit(this IFailoverEffects effects, Operation operation) => effects.SubmitOperation(operation.ToBytes());

    /// <summary>Submits operations in their order, and as batches where it can. Each operation costs every member one placement.</summary>
    public static void SubmitTogether(this IFailoverEffects effects, IReadOnlyList<Operation> operations)
    {
        for (var next = 0; next < operations.Count;)
        {
            List<Operation> parts = [.. operations.Skip(next).TakeWhile(Operation.Batch.Accepts)];
            effects.Submit(parts.Count > 1 ? new Operation.Batch(parts) : operations[next]);
            next += Math.Max(parts.Count, 1);
        }
    }
}

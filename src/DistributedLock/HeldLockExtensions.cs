using Membership.Client;

namespace Membership.DistributedLock;

/// <summary>Operations on the SDK's handles that the providers share.</summary>
internal static class HeldLockExtensions
{
    /// <summary>Acquires a lock under the same lease as the gate. Returns null if the lock is busy or the gate is no longer held.</summary>
    public static async Task<HeldLock?> AcquireBehindAsync(
        this HeldLock gate, AcquireAttempt<HeldLock> attempt, bool waits, CancellationToken cancellationToken)
    {
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(gate.Lost, cancellationToken);
        try
        {
            var held = await attempt(waits, linked.Token).ConfigureAwait(false);
            if (gate.IsHeld) return held;

            // The SDK repeats a request on a new session, where the gate does not protect it.
            held?.Release();
            return null;
        }
        catch (OperationCanceledException) when (linked.IsCancellationRequested)
        {
            cancellationToken.ThrowIfCancellationRequested();
            return null;
        }
    }
}

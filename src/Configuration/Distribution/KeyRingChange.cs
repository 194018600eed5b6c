using Membership.Links;

namespace Membership.Distribution;

/// <summary>Computes a node's keys after a phase of a rotation. Keys are listed from the oldest to the newest.</summary>
public static class KeyRingChange
{
    /// <summary>The retired keys that are kept, so that the lock sessions opened under them can still be resumed.</summary>
    private const int RetiredKeysMax = 3;

    /// <summary>Returns the new keys, or null if the node lacks the key that it is to encrypt with.</summary>
    /// <param name="keys">The present keys.</param>
    /// <param name="step">A step of the phase Add, Activate or Retire.</param>
    /// <param name="secret">The content of the node's envelope; used only in the phase Add.</param>
    /// <param name="witnessKeyIds">The keys that a witness knows, which are never deleted.</param>
    public static IReadOnlyList<ClusterKey>? Apply(
        IReadOnlyList<ClusterKey> keys, DistributionMessage.KeyStep step, byte[] secret, IReadOnlyCollection<byte> witnessKeyIds)
    {
        if (step.Phase == KeyPhase.Add)
            return [.. Keep(key => key.Active || step.KeptIds.Contains(key.Id)), new ClusterKey(step.KeyId, Active: false, secret)];
        if (!keys.Any(key => key.Id == step.KeyId && !key.IsRetired)) return null;
        var kept = Keep(key => step.Phase == KeyPhase.Activate || key.Id == step.KeyId);
        return [.. kept.Select(key => key with { Active = key.Id == step.KeyId })];

        // The keys after the active one come from interrupted rotations, and were never used.
        IEnumerable<ClusterKey> Keep(Func<ClusterKey, bool> isKept)
        {
            var room = ClusterKey.KeysMax - 1 - keys.Count(key => isKept(key) || witnessKeyIds.Contains(key.Id));
            var retired = keys.TakeWhile(static key => !key.Active).Where(key => !isKept(key)).TakeLast(Math.Min(room, RetiredKeysMax));
            return
                from key in keys
                where isKept(key) || witnessKeyIds.Contains(key.Id) || retired.Contains(key)
                select isKept(key) ? key : key with { IsRetired = true };
        }
    }
}

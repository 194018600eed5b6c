namespace Membership.Client;

/// <summary>Numbers the lock requests of one session. Guarded by the session's lock.</summary>
internal sealed class RequestNumbers
{
    /// <summary>The upper 24 bits of a number that marks a candidacy in an election: see LockAcquire.request in locks.proto.</summary>
    private const ulong ElectionMark = 0xE1EC70UL << 40;

    private ulong _lastPlain;
    private ulong _lastElection = ElectionMark;   // counted apart: 2^40 elections last 3,000 years at ten a second

    /// <summary>A number that the session has not used yet.</summary>
    public ulong Next(LockWish wish) => wish.IsElection ? ++_lastElection : ++_lastPlain;
}

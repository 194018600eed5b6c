namespace Membership.Client;

/// <summary>Numbers the lock requests of one session. Guarded by the session's lock.</summary>
internal sealed class LockRequestNumberGenerator
{
    /// <summary>The upper 24 bits that mark a request number as an election candidacy. See LockAcquire.request in locks.proto.</summary>
    private const ulong ElectionNumberPrefix = 0xE1EC70UL << 40;

    private ulong _lastLockNumber;
    // A separate counter. Its 2^40 values last 3,000 years at ten elections per second.
    private ulong _lastElectionNumber = ElectionNumberPrefix;

    /// <summary>Returns a request number that the session has not used yet.</summary>
    public ulong Next(LockRequestSpec spec) => spec.IsElection ? ++_lastElectionNumber : ++_lastLockNumber;
}

using Membership.Client;

namespace Membership.DistributedLock;

/// <summary>One lock of the cluster, with an <see cref="AcquireAttempt{T}"/> for each mode.</summary>
internal sealed class NamedLock(LockClient locks, string name)
{
    public async Task<HeldLock?> AcquireExclusiveAsync(bool waits, CancellationToken cancellationToken) => waits
        ? await locks.AcquireAsync(name, cancellationToken).ConfigureAwait(false)
        : await locks.TryAcquireAsync(name, cancellationToken).ConfigureAwait(false);

    public async Task<HeldLock?> AcquireSharedAsync(bool waits, CancellationToken cancellationToken) => waits
        ? await locks.AcquireReaderAsync(name, cancellationToken).ConfigureAwait(false)
        : await locks.TryAcquireReaderAsync(name, cancellationToken).ConfigureAwait(false);

    public async Task<HeldLock?> AcquireSlotAsync(int slots, bool waits, CancellationToken cancellationToken) => waits
        ? await locks.AcquireSlotAsync(name, slots, cancellationToken).ConfigureAwait(false)
        : await locks.TryAcquireSlotAsync(name, slots, cancellationToken).ConfigureAwait(false);
}

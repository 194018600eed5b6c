using Medallion.Threading;
using Membership.Client;

namespace Membership.DistributedLock;

/// <summary>A reader-writer lock. Writers and upgradeable readers pass through an exclusive gate; plain readers do not.</summary>
internal sealed class ProviderReaderWriterLock(LockClient locks, string name) : IDistributedUpgradeableReaderWriterLock
{
    private readonly NamedLock _lock = new(locks, ClusterLockNames.ForLock(name));
    private readonly NamedLock _gate = new(locks, ClusterLockNames.ForWriterGate(name));

    public string Name { get; } = name;

    private Acquisition<IDistributedSynchronizationHandle> Read => new(Name, async (waits, cancellationToken) =>
        await _lock.AcquireSharedAsync(waits, cancellationToken).ConfigureAwait(false) is { } held
            ? new ProviderHandle(Name, held)
            : null);

    private Acquisition<IDistributedSynchronizationHandle> Write => new(Name, async (waits, cancellationToken) =>
        await AcquireWithGateAsync(_lock.AcquireExclusiveAsync, waits, cancellationToken).ConfigureAwait(false) is var (held, gate)
            ? new ProviderHandle(Name, held, gate)
            : null);

    private Acquisition<IDistributedLockUpgradeableHandle> UpgradeableRead => new(Name, async (waits, cancellationToken) =>
        await AcquireWithGateAsync(_lock.AcquireSharedAsync, waits, cancellationToken).ConfigureAwait(false) is var (held, gate)
            ? new UpgradeableProviderHandle(Name, _lock, held, gate)
            : null);

    public IDistributedSynchronizationHandle? TryAcquireReadLock(TimeSpan timeout, CancellationToken cancellationToken) =>
        Read.TryAcquire(timeout, cancellationToken);

    public IDistributedSynchronizationHandle AcquireReadLock(TimeSpan? timeout, CancellationToken cancellationToken) =>
        Read.Acquire(timeout, cancellationToken);

    public ValueTask<IDistributedSynchronizationHandle?> TryAcquireReadLockAsync(TimeSpan timeout, CancellationToken cancellationToken) =>
        Read.TryAcquireAsync(timeout, cancellationToken);

    public ValueTask<IDistributedSynchronizationHandle> AcquireReadLockAsync(TimeSpan? timeout, CancellationToken cancellationToken) =>
        Read.AcquireAsync(timeout, cancellationToken);

    public IDistributedSynchronizationHandle? TryAcquireWriteLock(TimeSpan timeout, CancellationToken cancellationToken) =>
        Write.TryAcquire(timeout, cancellationToken);

    public IDistributedSynchronizationHandle AcquireWriteLock(TimeSpan? timeout, CancellationToken cancellationToken) =>
        Write.Acquire(timeout, cancellationToken);

    public ValueTask<IDistributedSynchronizationHandle?> TryAcquireWriteLockAsync(TimeSpan timeout, CancellationToken cancellationToken) =>
        Write.TryAcquireAsync(timeout, cancellationToken);

    public ValueTask<IDistributedSynchronizationHandle> AcquireWriteLockAsync(TimeSpan? timeout, CancellationToken cancellationToken) =>
        Write.AcquireAsync(timeout, cancellationToken);

    public IDistributedLockUpgradeableHandle? TryAcquireUpgradeableReadLock(TimeSpan timeout, CancellationToken cancellationToken) =>
        UpgradeableRead.TryAcquire(timeout, cancellationToken);

    public IDistributedLockUpgradeableHandle AcquireUpgradeableReadLock(TimeSpan? timeout, CancellationToken cancellationToken) =>
        UpgradeableRead.Acquire(timeout, cancellationToken);

    public ValueTask<IDistributedLockUpgradeableHandle?> TryAcquireUpgradeableReadLockAsync(
        TimeSpan timeout, CancellationToken cancellationToken) =>
        UpgradeableRead.TryAcquireAsync(timeout, cancellationToken);

    public ValueTask<IDistributedLockUpgradeableHandle> AcquireUpgradeableReadLockAsync(
        TimeSpan? timeout, CancellationToken cancellationToken) =>
        UpgradeableRead.AcquireAsync(timeout, cancellationToken);

    /// <summary>Acquires the gate and then the lock. Starts over if the gate is lost in between.</summary>
    private async Task<(HeldLock Held, HeldLock Gate)?> AcquireWithGateAsync(
        AcquireAttempt<HeldLock> attempt, bool waits, CancellationToken cancellationToken)
    {
        while (await _gate.AcquireExclusiveAsync(waits, cancellationToken).ConfigureAwait(false) is { } gate)
        {
            HeldLock? held = null;
            try
            {
                held = await gate.AcquireBehindAsync(attempt, waits, cancellationToken).ConfigureAwait(false);
                if (held is not null) return (held, gate);
                if (!waits && gate.IsHeld) return null;
            }
            finally
            {
                if (held is null) gate.Release();
            }
        }

        return null;
    }
}

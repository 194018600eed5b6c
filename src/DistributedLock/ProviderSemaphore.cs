using Medallion.Threading;
using Membership.Client;

namespace Membership.DistributedLock;

/// <summary>A counting semaphore.</summary>
internal sealed class ProviderSemaphore(LockClient locks, string name, int maxCount) : IDistributedSemaphore
{
    private readonly NamedLock _lock = new(locks, ClusterLockNames.ForLock(name));

    public string Name { get; } = name;

    public int MaxCount => maxCount;

    private Acquisition<IDistributedSynchronizationHandle> Slot => new(Name, async (waits, cancellationToken) =>
        await _lock.AcquireSlotAsync(maxCount, waits, cancellationToken).ConfigureAwait(false) is { } held
            ? new ProviderHandle(Name, held)
            : null);

    public IDistributedSynchronizationHandle? TryAcquire(TimeSpan timeout, CancellationToken cancellationToken) =>
        Slot.TryAcquire(timeout, cancellationToken);

    public IDistributedSynchronizationHandle Acquire(TimeSpan? timeout, CancellationToken cancellationToken) =>
        Slot.Acquire(timeout, cancellationToken);

    public ValueTask<IDistributedSynchronizationHandle?> TryAcquireAsync(TimeSpan timeout, CancellationToken cancellationToken) =>
        Slot.TryAcquireAsync(timeout, cancellationToken);

    public ValueTask<IDistributedSynchronizationHandle> AcquireAsync(TimeSpan? timeout, CancellationToken cancellationToken) =>
        Slot.AcquireAsync(timeout, cancellationToken);
}

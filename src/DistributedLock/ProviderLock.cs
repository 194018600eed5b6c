using Medallion.Threading;
using Membership.Client;

namespace Membership.DistributedLock;

/// <summary>An exclusive lock.</summary>
internal sealed class ProviderLock(LockClient locks, string name) : IDistributedLock
{
    private readonly NamedLock _lock = new(locks, ClusterLockNames.ForLock(name));

    public string Name { get; } = name;

    private Acquisition<IDistributedSynchronizationHandle> Exclusive => new(Name, async (waits, cancellationToken) =>
        await _lock.AcquireExclusiveAsync(waits, cancellationToken).ConfigureAwait(false) is { } held
            ? new ProviderHandle(Name, held)
            : null);

    public IDistributedSynchronizationHandle? TryAcquire(TimeSpan timeout, CancellationToken cancellationToken) =>
        Exclusive.TryAcquire(timeout, cancellationToken);

    public IDistributedSynchronizationHandle Acquire(TimeSpan? timeout, CancellationToken cancellationToken) =>
        Exclusive.Acquire(timeout, cancellationToken);

    public ValueTask<IDistributedSynchronizationHandle?> TryAcquireAsync(TimeSpan timeout, CancellationToken cancellationToken) =>
        Exclusive.TryAcquireAsync(timeout, cancellationToken);

    public ValueTask<IDistributedSynchronizationHandle> AcquireAsync(TimeSpan? timeout, CancellationToken cancellationToken) =>
        Exclusive.AcquireAsync(timeout, cancellationToken);
}

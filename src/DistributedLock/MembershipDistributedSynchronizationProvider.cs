using Medallion.Threading;
using Membership.Client;

namespace Membership.DistributedLock;

/// <summary>Creates DistributedLock's locks, reader-writer locks and semaphores on a Membership cluster.</summary>
/// <remarks>
/// Any string is a valid name. Every handle implements <see cref="IFencedHandle"/>. Unless <see cref="MembershipClientOptions.LockLease"/>
/// is set, the locks have a lease of 30 s, or the cluster's limit if that is lower. Disposing a lost handle releases it and then throws a
/// <see cref="MembershipException"/>, unless the program has read its loss token or its fencing token. This class is thread-safe.
/// </remarks>
public sealed class MembershipDistributedSynchronizationProvider
    : IDistributedLockProvider, IDistributedUpgradeableReaderWriterLockProvider, IDistributedSemaphoreProvider
{
    private readonly LockClient _locks;

    /// <summary>Creates a provider without contacting the daemon.</summary>
    /// <param name="client">The client that holds the locks. The caller owns it; disposing it loses all handles.</param>
    public MembershipDistributedSynchronizationProvider(MembershipClient client)
    {
        ArgumentNullException.ThrowIfNull(client);
        _locks = client.ProviderLocks;
    }

    /// <inheritdoc/>
    public IDistributedLock CreateLock(string name) => new ProviderLock(_locks, name);

    /// <inheritdoc/>
    public IDistributedReaderWriterLock CreateReaderWriterLock(string name) => new ProviderReaderWriterLock(_locks, name);

    /// <inheritdoc/>
    public IDistributedUpgradeableReaderWriterLock CreateUpgradeableReaderWriterLock(string name) =>
        new ProviderReaderWriterLock(_locks, name);

    /// <inheritdoc/>
    /// <exception cref="ArgumentOutOfRangeException"><paramref name="maxCount"/> is not between 1 and 65,535.</exception>
    public IDistributedSemaphore CreateSemaphore(string name, int maxCount)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(maxCount, 1);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(maxCount, ushort.MaxValue);
        return new ProviderSemaphore(_locks, name, maxCount);
    }
}

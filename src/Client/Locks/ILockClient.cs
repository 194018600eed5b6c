namespace Membership.Client;

/// <summary>Cluster-wide locks and leader election: the mockable form of <see cref="LockClient"/>.</summary>
public interface ILockClient
{
    /// <inheritdoc cref="LockClient.AcquireAsync(string, CancellationToken)"/>
    Task<IHeldLock> AcquireAsync(string name, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="LockClient.AcquireAsync(string, TimeSpan, CancellationToken)"/>
    Task<IHeldLock> AcquireAsync(string name, TimeSpan timeout, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="LockClient.AcquireAsync(IReadOnlyCollection{string}, CancellationToken)"/>
    Task<IHeldLocks> AcquireAsync(IReadOnlyCollection<string> names, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="LockClient.AcquireAsync(IReadOnlyCollection{string}, TimeSpan, CancellationToken)"/>
    Task<IHeldLocks> AcquireAsync(IReadOnlyCollection<string> names, TimeSpan timeout, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="LockClient.AcquireReaderAsync(string, CancellationToken)"/>
    Task<IHeldLock> AcquireReaderAsync(string name, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="LockClient.AcquireReaderAsync(string, TimeSpan, CancellationToken)"/>
    Task<IHeldLock> AcquireReaderAsync(string name, TimeSpan timeout, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="LockClient.AcquireSlotAsync(string, int, CancellationToken)"/>
    Task<IHeldLock> AcquireSlotAsync(string name, int slots, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="LockClient.AcquireSlotAsync(string, int, TimeSpan, CancellationToken)"/>
    Task<IHeldLock> AcquireSlotAsync(string name, int slots, TimeSpan timeout, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="LockClient.TryAcquireAsync(string, CancellationToken)"/>
    Task<IHeldLock?> TryAcquireAsync(string name, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="LockClient.TryAcquireAsync(string, TimeSpan, CancellationToken)"/>
    Task<IHeldLock?> TryAcquireAsync(string name, TimeSpan timeout, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="LockClient.TryAcquireAsync(IReadOnlyCollection{string}, CancellationToken)"/>
    Task<IHeldLocks?> TryAcquireAsync(IReadOnlyCollection<string> names, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="LockClient.TryAcquireAsync(IReadOnlyCollection{string}, TimeSpan, CancellationToken)"/>
    Task<IHeldLocks?> TryAcquireAsync(IReadOnlyCollection<string> names, TimeSpan timeout, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="LockClient.TryAcquireReaderAsync(string, CancellationToken)"/>
    Task<IHeldLock?> TryAcquireReaderAsync(string name, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="LockClient.TryAcquireReaderAsync(string, TimeSpan, CancellationToken)"/>
    Task<IHeldLock?> TryAcquireReaderAsync(string name, TimeSpan timeout, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="LockClient.TryAcquireSlotAsync(string, int, CancellationToken)"/>
    Task<IHeldLock?> TryAcquireSlotAsync(string name, int slots, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="LockClient.TryAcquireSlotAsync(string, int, TimeSpan, CancellationToken)"/>
    Task<IHeldLock?> TryAcquireSlotAsync(string name, int slots, TimeSpan timeout, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="LockClient.ElectAsync"/>
    Task ElectAsync(string name, Func<IHeldLock, CancellationToken, Task> lead, CancellationToken cancellationToken = default);

    /// <summary>Gets the holders, the waiters and the leader of a lock. A lock that is not in use has none of them.</summary>
    Task<LockSnapshot> GetAsync(string name, CancellationToken cancellationToken = default);

    /// <summary>Gets all locks that have a holder or a waiter, sorted by name.</summary>
    Task<IReadOnlyList<LockSnapshot>> GetAllAsync(CancellationToken cancellationToken = default);

    /// <summary>Streams the current state of a lock or an election, and the new state after a change. Reconnects automatically.</summary>
    /// <remarks>
    /// Changes in quick succession are coalesced. A lost connection yields a snapshot whose <see cref="LockSnapshot.IsCurrent"/> is false.
    /// </remarks>
    /// <exception cref="MembershipException">The daemon is unreachable at first, or denies access.</exception>
    IAsyncEnumerable<LockSnapshot> WatchAsync(string name, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="LockClient.WhyAsync"/>
    Task<string> WhyAsync(string name, CancellationToken cancellationToken = default);
}

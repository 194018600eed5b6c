using Medallion.Threading;
using Handle = Medallion.Threading.IDistributedSynchronizationHandle;

namespace Membership.DistributedLock.Tests;

/// <summary>The ways to hold a name.</summary>
public enum Access
{
    Lock,
    Semaphore,
    Read,
    Write,
    Upgradeable,
}

/// <summary>The four acquire methods of one <see cref="Access"/>, so that one test covers every primitive.</summary>
internal sealed record Primitive(
    Func<TimeSpan?, CancellationToken, Handle> Acquire,
    Func<TimeSpan, CancellationToken, Handle?> TryAcquire,
    Func<TimeSpan?, CancellationToken, ValueTask<Handle>> AcquireAsync,
    Func<TimeSpan, CancellationToken, ValueTask<Handle?>> TryAcquireAsync)
{
    public static Primitive Create(IDistributedLockProvider provider, Access access, string name)
    {
        var mutex = provider.CreateLock(name);
        var slot = ((IDistributedSemaphoreProvider)provider).CreateSemaphore(name, 1);
        var both = ((IDistributedReaderWriterLockProvider)provider).CreateReaderWriterLock(name);
        return access switch
        {
            Access.Lock => new(mutex.Acquire, mutex.TryAcquire, mutex.AcquireAsync, mutex.TryAcquireAsync),
            Access.Semaphore => new(slot.Acquire, slot.TryAcquire, slot.AcquireAsync, slot.TryAcquireAsync),
            Access.Read => new(both.AcquireReadLock, both.TryAcquireReadLock, both.AcquireReadLockAsync, both.TryAcquireReadLockAsync),
            Access.Write => new(both.AcquireWriteLock, both.TryAcquireWriteLock, both.AcquireWriteLockAsync, both.TryAcquireWriteLockAsync),
            _ => Create(((IDistributedUpgradeableReaderWriterLockProvider)provider).CreateUpgradeableReaderWriterLock(name)),
        };
    }

    /// <summary>Acquires with the default timeout, and fails the test instead of hanging.</summary>
    public Task<Handle> HoldAsync() => AcquireAsync(null, default).AsTask().WaitAsync(Waits.Deadline);

    public async Task<bool> IsBusyAsync()
    {
        await using var handle = await TryAcquireAsync(default, default);
        return handle is null;
    }

    private static Primitive Create(IDistributedUpgradeableReaderWriterLock upgradeable) => new(
        upgradeable.AcquireUpgradeableReadLock,
        upgradeable.TryAcquireUpgradeableReadLock,
        async (timeout, token) => await upgradeable.AcquireUpgradeableReadLockAsync(timeout, token),
        async (timeout, token) => await upgradeable.TryAcquireUpgradeableReadLockAsync(timeout, token));
}

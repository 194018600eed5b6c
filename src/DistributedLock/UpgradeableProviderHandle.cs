using Medallion.Threading;
using Membership.Client;

namespace Membership.DistributedLock;

/// <summary>An upgradeable read lock. An upgrade exchanges the read lock for a write lock while the gate excludes other writers.</summary>
internal sealed class UpgradeableProviderHandle(string name, NamedLock target, HeldLock reader, HeldLock gate)
    : ProviderHandle(name, reader, gate), IDistributedLockUpgradeableHandle
{
    private readonly CancellationTokenSource _disposed = new();
    private int _hasUpgradeBegun;

    private Acquisition<HeldLock> Upgrade => new(Name, UpgradeAsync);

    public bool TryUpgradeToWriteLock(TimeSpan timeout, CancellationToken cancellationToken) =>
        Upgrade.TryAcquire(timeout, cancellationToken) is not null;

    public void UpgradeToWriteLock(TimeSpan? timeout, CancellationToken cancellationToken) => Upgrade.Acquire(timeout, cancellationToken);

    public async ValueTask<bool> TryUpgradeToWriteLockAsync(TimeSpan timeout, CancellationToken cancellationToken) =>
        await Upgrade.TryAcquireAsync(timeout, cancellationToken).ConfigureAwait(false) is not null;

    public async ValueTask UpgradeToWriteLockAsync(TimeSpan? timeout, CancellationToken cancellationToken) =>
        await Upgrade.AcquireAsync(timeout, cancellationToken).ConfigureAwait(false);

    public override void Dispose()
    {
        _disposed.Cancel();
        base.Dispose();
    }

    private async Task<HeldLock?> UpgradeAsync(bool waits, CancellationToken cancellationToken)
    {
        ThrowIfNotHeld();
        if (Interlocked.Exchange(ref _hasUpgradeBegun, 1) == 1)
            throw new InvalidOperationException($"Upgrading {Name}: the handle is already upgraded, or an upgrade is in progress.");
        HeldLock? writer = null;
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(_disposed.Token, cancellationToken);
        try
        {
            ReleaseInner();
            writer = await Outermost.AcquireBehindAsync(target.AcquireExclusiveAsync, waits, linked.Token).ConfigureAwait(false);

            // After a failure, the read lock is taken back, because the gate keeps out only the writers of this package.
            if ((writer ?? await Outermost.AcquireBehindAsync(target.AcquireSharedAsync, waits: false, linked.Token).ConfigureAwait(false))
                is { } held)
                ReplaceInner(held);
            if (writer is null) ThrowIfNotHeld();
            return writer;
        }
        catch (OperationCanceledException)
        {
            cancellationToken.ThrowIfCancellationRequested();
            ThrowIfNotHeld();
            throw;
        }
        finally
        {
            if (writer is null) Volatile.Write(ref _hasUpgradeBegun, 0);
        }
    }

    private void ThrowIfNotHeld()
    {
        ObjectDisposedException.ThrowIf(_disposed.IsCancellationRequested, this);
        if (IsHeld) return;
        throw new MembershipException(
            MembershipReason.NotPossibleNow, $"Upgrading {Name}: the read lock was lost. Acquire the lock again and repeat the read.");
    }
}

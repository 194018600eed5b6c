using Medallion.Threading;
using Membership.DistributedLock.Tests.Backends;
using Membership.Namespaces;
using Xunit;

namespace Membership.DistributedLock.Tests;

/// <summary>Adds the documented behaviour of upgradeable read locks, which the Redis provider lacks.</summary>
public abstract class DocumentedUpgradeBehaviour(IBackend backend) : DocumentedBehaviour(backend)
{
    [Fact]
    public async Task Upgradeable_reader_acquires_waits_and_loses_like_the_other_primitives()
    {
        await Every_acquire_method_holds_the_lock_until_the_handle_is_disposed(Access.Upgradeable);
        await Garbage_collected_handle_is_released(Access.Upgradeable);
        await After_the_timeout_TryAcquire_returns_null_and_Acquire_throws(Access.Upgradeable);
        await Waiter_acquires_after_the_release(Access.Upgradeable);
        await Cancellation_ends_the_wait_and_leaves_nothing_held(Access.Upgradeable);
        await Disruption_cancels_HandleLostToken(Access.Upgradeable);
    }

    [Theory]
    [InlineData(Access.Upgradeable, Access.Read, false)]
    [InlineData(Access.Upgradeable, Access.Write, true)]
    [InlineData(Access.Read, Access.Upgradeable, false)]
    [InlineData(Access.Write, Access.Upgradeable, true)]
    public async Task Upgradeable_reader_is_compatible_only_with_readers(Access held, Access requested, bool isBusy)
    {
        await using var handle = await On(1, held).HoldAsync();

        Assert.Equal(isBusy, await On(2, requested).IsBusyAsync());
    }

    [Fact]
    public async Task Upgraded_handle_excludes_readers_until_it_is_disposed()
    {
        await using (var handle = await HoldUpgradeableAsync())
        {
            Assert.True(handle.TryUpgradeToWriteLock());
            Assert.True(await On(2, Access.Read).IsBusyAsync());
        }

        await using var next = await On(2, Access.Write).HoldAsync();
    }

    [Fact]
    public async Task Upgrade_waits_for_readers_and_no_waiting_writer_gets_in_between()
    {
        var (handle, reader) = (await HoldUpgradeableAsync(), await On(2, Access.Read).HoldAsync());
        var writing = On(3, Access.Write).HoldAsync();
        Assert.True(await On(3, Access.Write).IsBusyAsync());

        var upgrading = handle.UpgradeToWriteLockAsync().AsTask();
        await Eventually.HoldsAsync("new readers are refused", Waits.Deadline, On(3, Access.Read).IsBusyAsync);
        Assert.False(upgrading.IsCompleted);
        await reader.DisposeAsync();
        await upgrading.WaitAsync(Waits.Deadline);

        Assert.False(writing.IsCompleted);
        await handle.DisposeAsync();
        await using var writer = await writing;
    }

    [Fact]
    public async Task Failed_upgrade_keeps_the_upgradeable_lock_and_can_be_repeated()
    {
        await using var handle = await HoldUpgradeableAsync();
        await using (await On(2, Access.Read).HoldAsync())
        {
            Assert.False(handle.TryUpgradeToWriteLock());
            Assert.False(await handle.TryUpgradeToWriteLockAsync(Waits.Brief));
            Assert.Throws<TimeoutException>(() => handle.UpgradeToWriteLock(Waits.Brief));
            using var cancel = new CancellationTokenSource(Waits.Brief);
            await Assert.ThrowsAnyAsync<OperationCanceledException>(async () => await handle.UpgradeToWriteLockAsync(null, cancel.Token));
        }

        Assert.False(await On(1, Access.Read).IsBusyAsync());
        Assert.True(await On(2, Access.Write).IsBusyAsync());
        Assert.True(await handle.TryUpgradeToWriteLockAsync(Waits.Deadline));
    }

    private async Task<IDistributedLockUpgradeableHandle> HoldUpgradeableAsync() =>
        (IDistributedLockUpgradeableHandle)await On(1, Access.Upgradeable).HoldAsync();
}

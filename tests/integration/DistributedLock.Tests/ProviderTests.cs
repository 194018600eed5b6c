using System.Runtime.CompilerServices;
using Medallion.Threading;
using Membership.Client;
using Membership.Namespaces;
using Membership.Testing;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace Membership.DistributedLock.Tests;

/// <summary>The guarantees that Membership's providers add to those of DistributedLock.</summary>
public sealed class ProviderTests : IAsyncLifetime
{
    private const string Name = "orders";

    private TestCluster _cluster = null!;   // Set by InitializeAsync.

    public async Task InitializeAsync() => _cluster = await TestCluster.StartAsync();

    public async Task DisposeAsync() => await _cluster.DisposeAsync();

    [Fact]
    public async Task One_line_registers_all_providers_in_place_of_earlier_ones()
    {
        await using var services = new ServiceCollection()
            .AddSingleton<IDistributedLockProvider>(On(2))
            .AddMembershipDistributedLock()
            .BuildServiceProvider();

        var provider = Assert.Single(services.GetServices<IDistributedLockProvider>());
        Assert.Same(provider, services.GetService<IDistributedReaderWriterLockProvider>());
        Assert.Same(provider, services.GetService<IDistributedUpgradeableReaderWriterLockProvider>());
        Assert.Same(provider, services.GetService<IDistributedSemaphoreProvider>());
    }

    [Fact]
    public async Task Fencing_tokens_increase_across_writers_readers_and_upgrades()
    {
        List<ulong> tokens = [];
        foreach (var node in new[] { 1, 1, 2 })
        {
            await using (var writer = await On(node).AcquireWriteLockAsync(Name, Waits.Deadline)) tokens.Add(writer.GetFencingToken());
            await using var handle = await On(node).AcquireUpgradeableReadLockAsync(Name, Waits.Deadline);
            tokens.Add(handle.GetFencingToken());
            await handle.UpgradeToWriteLockAsync(Waits.Deadline);
            tokens.Add(handle.GetFencingToken());
        }

        Assert.Equal(tokens.Distinct().Order(), tokens);
    }

    [Fact]
    public async Task Loss_token_from_before_an_upgrade_covers_the_write_lock()
    {
        await using var handle = await On(1).AcquireUpgradeableReadLockAsync(Name);
        var lost = handle.HandleLostToken;
        await handle.UpgradeToWriteLockAsync(Waits.Deadline);
        Assert.False(lost.IsCancellationRequested);

        await IsolateFirstNodeAsync();

        await Waits.UntilCanceledAsync(lost);
        Assert.False(((IFencedHandle)handle).IsHeld);
    }

    [Fact]
    public async Task Default_lease_outlasts_a_partition_that_ends_the_other_locks_of_the_client()
    {
        await using var own = await _cluster.Client(1).Locks.AcquireAsync("own");
        await using var handle = await On(1).AcquireLockAsync(Name);
        var (ownLost, lost) = (own.Lost, handle.HandleLostToken);

        _cluster.Partition([1], [2, 3]);
        await _cluster.AdvanceAsync(TimeSpan.FromSeconds(25));

        Assert.Equal((true, false), (ownLost.IsCancellationRequested, lost.IsCancellationRequested));
        Assert.Null(await On(2).TryAcquireLockAsync(Name));
        await _cluster.AdvanceAsync(TimeSpan.FromSeconds(6));
        await Waits.UntilCanceledAsync(lost);
    }

    [Fact]
    public async Task Lease_of_the_client_replaces_the_default()
    {
        var provider = new MembershipDistributedSynchronizationProvider(_cluster.NewClient(1, TimeSpan.Zero));
        await using var handle = await provider.AcquireLockAsync(Name);

        _cluster.Partition([1], [2, 3]);
        await _cluster.AdvanceAsync(TimeSpan.FromSeconds(5));

        await Waits.UntilCanceledAsync(handle.HandleLostToken);
    }

    [Theory]
    [InlineData(Access.Lock)]
    [InlineData(Access.Semaphore)]
    [InlineData(Access.Read)]
    [InlineData(Access.Write)]
    [InlineData(Access.Upgradeable)]
    public async Task Disposing_a_lost_handle_throws_once(Access access)
    {
        var blocking = await Primitive.Create(On(1), access, Name).HoldAsync();
        var asynchronous = await Primitive.Create(On(1), access, "other").HoldAsync();
        if (blocking is IDistributedLockUpgradeableHandle upgradeable) await upgradeable.UpgradeToWriteLockAsync(Waits.Deadline);
        Assert.True(((IFencedHandle)blocking).IsHeld);

        await IsolateFirstNodeAsync();

        var failure = Assert.Throws<MembershipException>(blocking.Dispose);
        Assert.Equal("LOCKS_LOST", failure.ErrorCode);
        Assert.StartsWith("Lock orders was lost", failure.Message, StringComparison.Ordinal);
        await Assert.ThrowsAsync<MembershipException>(async () => await asynchronous.DisposeAsync());
        Assert.Null(Record.Exception(blocking.Dispose));
    }

    [Fact]
    public async Task Disposing_a_lost_handle_does_not_throw_after_the_program_has_read_a_token_or_seen_the_loss()
    {
        var handles = await Task.WhenAll(Enumerable.Range(0, 3).Select(index => On(1).AcquireWriteLockAsync($"lock{index}").AsTask()));
        _ = handles[0].HandleLostToken;
        _ = handles[1].GetFencingToken();

        await IsolateFirstNodeAsync();

        Assert.False(((IFencedHandle)handles[2]).IsHeld);
        Assert.All(handles, static handle => Assert.Null(Record.Exception(handle.Dispose)));
    }

    [Fact]
    public async Task Disposing_the_client_releases_the_locks_of_its_providers()
    {
        var client = _cluster.NewClient(1);
        var handle = await new MembershipDistributedSynchronizationProvider(client).AcquireLockAsync(Name);

        await client.DisposeAsync();

        await using var next = await On(2).AcquireLockAsync(Name, Waits.Deadline);
        Assert.Null(Record.Exception(handle.Dispose));
    }

    [Fact]
    public async Task Waiting_upgrade_fails_when_the_handle_is_lost()
    {
        await using var reader = await On(2).AcquireReadLockAsync(Name);
        await using var handle = await On(1).AcquireUpgradeableReadLockAsync(Name);
        var upgrading = handle.UpgradeToWriteLockAsync().AsTask();
        await WaitForWaitersAsync(1);

        await IsolateFirstNodeAsync();

        var failure = await Assert.ThrowsAsync<MembershipException>(() => upgrading.WaitAsync(Waits.Deadline));
        Assert.Contains("the read lock was lost", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Waiting_upgrade_refuses_a_second_one_and_is_withdrawn_by_dispose()
    {
        await using var reader = await On(2).AcquireReadLockAsync(Name);
        var handle = await On(1).AcquireUpgradeableReadLockAsync(Name);
        var upgrading = handle.UpgradeToWriteLockAsync().AsTask();
        await WaitForWaitersAsync(1);
        Assert.Throws<InvalidOperationException>(() => handle.TryUpgradeToWriteLock());

        await handle.DisposeAsync();

        await Assert.ThrowsAsync<ObjectDisposedException>(() => upgrading.WaitAsync(Waits.Deadline));
        await WaitForWaitersAsync(0);
    }

    [Fact]
    public async Task Waiting_writer_that_loses_the_gate_acquires_it_again()
    {
        var reader = await On(2).AcquireReadLockAsync(Name);
        var writing = On(1).AcquireWriteLockAsync(Name).AsTask();
        await WaitForWaitersAsync(1);

        await IsolateFirstNodeAsync();
        _cluster.Heal();
        await _cluster.AdvanceAsync(TimeSpan.FromSeconds(10));
        await reader.DisposeAsync();

        await using var writer = await writing.WaitAsync(Waits.Deadline);
        Assert.False(writer.HandleLostToken.IsCancellationRequested);
        Assert.Null(await _cluster.Client(3).Locks.TryAcquireAsync("orders#dl:gate"));
    }

    [Fact]
    public async Task Lost_quorum_is_an_error_and_not_a_busy_lock()
    {
        await IsolateFirstNodeAsync();

        var failure = await Assert.ThrowsAsync<MembershipException>(async () => await On(1).TryAcquireLockAsync(Name, Waits.Brief));

        Assert.Equal(MembershipReason.NotPossibleNow, failure.Reason);
    }

    [Fact]
    public async Task Abandoned_handle_cancels_its_loss_token_before_the_release()
    {
        var lost = AcquireAndKeepOnlyTheToken();

        await Eventually.HoldsAsync("the abandoned lock is free", Waits.Deadline, async () =>
        {
            GC.Collect();
            await using var next = await On(2).TryAcquireLockAsync(Name);
            return next is not null;
        });

        Assert.True(lost.IsCancellationRequested);
    }

    [Theory]
    [InlineData("orders/7 é", "orders/7 é")]
    [InlineData("", "#dl:E3B0C44298FC1C149AFBF4C8996FB92427AE41E4649B934CA495991B7852B855")]
    [InlineData("é#dl:gate", "_#dl:gate#dl:CB8E50C7837500BDBED82089B909A4B693EE21C7F82489B7DF704CA9CB9C2406")]
    public async Task Name_maps_to_a_fixed_lock_of_the_SDK(string name, string expected)
    {
        await using var handle = await On(1).AcquireLockAsync(name);

        Assert.Null(await _cluster.Client(2).Locks.TryAcquireAsync(expected));
    }

    [Fact]
    public async Task Names_that_differ_in_an_unpaired_surrogate_are_distinct()
    {
        await using var first = await On(1).AcquireLockAsync("\ud800");
        await using var second = await On(2).TryAcquireLockAsync("\ud801");

        Assert.NotNull(second);
    }

    [Fact]
    public void Invalid_arguments_are_rejected()
    {
        Assert.Throws<ArgumentNullException>("name", () => On(1).CreateLock(null!));   // The null is the invalid argument.
        Assert.Throws<ArgumentOutOfRangeException>("maxCount", () => On(1).CreateSemaphore(Name, 0));
        Assert.Throws<ArgumentOutOfRangeException>("maxCount", () => On(1).CreateSemaphore(Name, 65_536));
        Assert.Throws<ArgumentOutOfRangeException>("timeout", () => On(1).AcquireLock(Name, TimeSpan.FromSeconds(-1)));
        Assert.Throws<ArgumentOutOfRangeException>("timeout", () => On(1).AcquireLock(Name, TimeSpan.MaxValue));
        using var composite = On(1).AcquireAllLocks(["a", "b"]);
        Assert.Throws<NotSupportedException>(() => composite.GetFencingToken());
    }

    private MembershipDistributedSynchronizationProvider On(int node) => new(_cluster.Client(node));

    [MethodImpl(MethodImplOptions.NoInlining)]
    private CancellationToken AcquireAndKeepOnlyTheToken() => On(1).AcquireLock(Name).HandleLostToken;

    private Task IsolateFirstNodeAsync()
    {
        _cluster.Partition([1], [2, 3]);
        return _cluster.AdvanceAsync(TimeSpan.FromSeconds(40));
    }

    private Task WaitForWaitersAsync(int count) => Eventually.HoldsAsync($"{count} waiters", Waits.Deadline, async () =>
        (await _cluster.Client(1).Locks.ListAsync(Name)).Locks.Single().Waiting.Count == count);
}

using System.Runtime.CompilerServices;
using Medallion.Threading;
using Membership.DistributedLock.Tests.Backends;
using Membership.Namespaces;
using Xunit;

namespace Membership.DistributedLock.Tests;

/// <summary>The behaviour that DistributedLock's manual and API reference describe for locks, reader-writer locks and semaphores.</summary>
public abstract class DocumentedBehaviour(IBackend backend)
{
    public static TheoryData<Access> Accesses => [Access.Lock, Access.Semaphore, Access.Read, Access.Write];

    protected string Name { get; } = Guid.NewGuid().ToString();

    [Theory]
    [MemberData(nameof(Accesses))]
    public async Task Every_acquire_method_holds_the_lock_until_the_handle_is_disposed(Access access)
    {
        var (own, rival) = (On(1, access), On(1, RivalOf(access)));

        using (own.Acquire(Waits.Deadline, default)) Assert.True(await rival.IsBusyAsync());
        using (own.TryAcquire(default, default)) Assert.True(await rival.IsBusyAsync());
        await using (await own.HoldAsync()) Assert.True(await rival.IsBusyAsync());
        await using (await own.TryAcquireAsync(default, default)) Assert.True(await rival.IsBusyAsync());

        Assert.False(await rival.IsBusyAsync());
    }

    [Theory]
    [MemberData(nameof(Accesses))]
    public async Task After_the_timeout_TryAcquire_returns_null_and_Acquire_throws(Access access)
    {
        await using var held = await On(1, RivalOf(access)).HoldAsync();
        var busy = On(2, access);

        foreach (var timeout in new[] { TimeSpan.Zero, Waits.Brief })
        {
            Assert.Null(busy.TryAcquire(timeout, default));
            Assert.Null(await busy.TryAcquireAsync(timeout, default));
            Assert.Throws<TimeoutException>(() => busy.Acquire(timeout, default));
            await Assert.ThrowsAsync<TimeoutException>(async () => await busy.AcquireAsync(timeout, default));
        }
    }

    [Theory]
    [MemberData(nameof(Accesses))]
    public async Task Free_lock_is_acquired_however_short_the_timeout(Access access)
    {
        await using var held = await On(1, access).TryAcquireAsync(TimeSpan.FromTicks(1), default);

        Assert.NotNull(held);
    }

    [Theory]
    [MemberData(nameof(Accesses))]
    public async Task Waiter_acquires_after_the_release(Access access)
    {
        var held = await On(1, RivalOf(access)).HoldAsync();
        var waiting = On(2, access).TryAcquireAsync(Waits.Deadline, default).AsTask();
        Assert.True(await On(2, access).IsBusyAsync());
        Assert.False(waiting.IsCompleted);

        await held.DisposeAsync();

        await using var next = await waiting;
        Assert.NotNull(next);
    }

    [Theory]
    [MemberData(nameof(Accesses))]
    public async Task Cancellation_ends_the_wait_and_leaves_nothing_held(Access access)
    {
        using var cancel = new CancellationTokenSource();
        await using (await On(1, RivalOf(access)).HoldAsync())
        {
            var waiting = On(2, access).AcquireAsync(null, cancel.Token).AsTask();
            cancel.CancelAfter(Waits.Brief);

            Assert.ThrowsAny<OperationCanceledException>(() => On(2, access).TryAcquire(Waits.Deadline, cancel.Token));
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting.WaitAsync(Waits.Deadline));
        }

        await using var next = await On(3, RivalOf(access)).HoldAsync();
    }

    [Theory]
    [MemberData(nameof(Accesses))]
    public async Task Cancellation_after_the_acquire_does_not_release(Access access)
    {
        using var cancel = new CancellationTokenSource();
        await using var held = await On(1, access).AcquireAsync(Waits.Deadline, cancel.Token);

        await cancel.CancelAsync();

        Assert.True(await On(2, RivalOf(access)).IsBusyAsync());
        Assert.False(held.HandleLostToken.IsCancellationRequested);
    }

    [Theory]
    [MemberData(nameof(Accesses))]
    public async Task Release_is_no_loss_and_a_second_dispose_does_not_affect_the_next_holder(Access access)
    {
        var first = await On(1, access).HoldAsync();
        var lost = first.HandleLostToken;
        await first.DisposeAsync();
        await using var second = await On(1, access).HoldAsync();

        first.Dispose();

        Assert.True(await On(2, RivalOf(access)).IsBusyAsync());
        Assert.False(lost.IsCancellationRequested);
    }

    [Theory]
    [MemberData(nameof(Accesses))]
    public async Task Disruption_cancels_HandleLostToken(Access access)
    {
        await using var held = await On(1, access).HoldAsync();
        var lost = held.HandleLostToken;
        Assert.False(lost.IsCancellationRequested);

        await backend.DisruptFirstClientAsync(Waits.UntilCanceledAsync(lost));

        await using var next = await On(2, RivalOf(access)).HoldAsync();
        Assert.True(held.HandleLostToken.IsCancellationRequested);
    }

    [Theory]
    [MemberData(nameof(Accesses))]
    public async Task Garbage_collected_handle_is_released(Access access)
    {
        Abandon(On(1, access));

        await Eventually.HoldsAsync("the abandoned lock is free", Waits.Deadline, async () =>
        {
            GC.Collect();
            return !await On(2, RivalOf(access)).IsBusyAsync();
        });
    }

    [Theory]
    [MemberData(nameof(Accesses))]
    public async Task Any_string_names_a_lock_of_its_own(Access access)
    {
        var longest = Name.PadRight(255, 'x');
        string[] names = [Name + "a", Name + "A", Name + " /\\\n\0'\"", longest, longest + "1", longest + "2", Name.PadRight(5000, '語')];
        List<IDistributedSynchronizationHandle> handles = [];

        foreach (var name in names)
        {
            handles.Add(await Primitive.Create(backend.Provider(1), RivalOf(access), name).HoldAsync());
            Assert.True(await Primitive.Create(backend.Provider(2), access, name).IsBusyAsync());
        }

        handles.ForEach(static handle => handle.Dispose());
    }

    [Fact]
    public async Task Readers_share_the_lock_and_a_waiting_writer_goes_before_new_readers()
    {
        var (first, second) = (await On(1, Access.Read).HoldAsync(), await On(2, Access.Read).HoldAsync());
        var writing = On(3, Access.Write).HoldAsync();

        await Eventually.HoldsAsync("new readers are refused", Waits.Deadline, On(2, Access.Read).IsBusyAsync);
        await first.DisposeAsync();
        Assert.True(await On(1, Access.Read).IsBusyAsync());
        Assert.False(writing.IsCompleted);
        await second.DisposeAsync();

        await using var writer = await writing;
    }

    [Fact]
    public async Task Semaphore_admits_exactly_its_count()
    {
        IDistributedSemaphore Semaphore(int client) => ((IDistributedSemaphoreProvider)backend.Provider(client)).CreateSemaphore(Name, 3);
        var first = await Semaphore(1).AcquireAsync(Waits.Deadline);
        await using var second = await Semaphore(1).AcquireAsync(Waits.Deadline);
        await using var third = await Semaphore(2).AcquireAsync(Waits.Deadline);
        Assert.Null(await Semaphore(3).TryAcquireAsync());

        await first.DisposeAsync();

        await using var fourth = await Semaphore(3).AcquireAsync(Waits.Deadline);
        Assert.Null(await Semaphore(1).TryAcquireAsync());
        Assert.Equal((Name, 3), (Semaphore(1).Name, Semaphore(1).MaxCount));
    }

    [Fact]
    public async Task Composite_acquire_takes_all_locks_or_none()
    {
        string[] names = [Name, Name + "2"];
        await using (await backend.Provider(2).AcquireLockAsync(names[1], Waits.Deadline))
        {
            Assert.Null(await backend.Provider(1).TryAcquireAllLocksAsync(names));
            Assert.False(await On(1, Access.Lock).IsBusyAsync());
        }

        await using var all = await backend.Provider(1).AcquireAllLocksAsync(names, Waits.Deadline);
        Assert.All(names, name => Assert.Null(backend.Provider(3).TryAcquireLock(name)));
    }

    private protected Primitive On(int client, Access access) => Primitive.Create(backend.Provider(client), access, Name);

    private static Access RivalOf(Access access) => access == Access.Read ? Access.Write : access;

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static void Abandon(Primitive primitive) => Assert.NotNull(primitive.TryAcquire(default, default));
}

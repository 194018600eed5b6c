using System.Diagnostics;
using Membership.Client;
using Xunit;

namespace Membership.Testing.Tests;

/// <summary>Tests when the disposal of a lost lock throws.</summary>
public sealed class LostLockDisposalTests : IAsyncLifetime
{
    private TestCluster _cluster = null!;   // Set by InitializeAsync.

    private LockClient Locks => _cluster.Client(1).Locks;

    public async Task InitializeAsync() => _cluster = await TestCluster.StartAsync();

    public async Task DisposeAsync() => await _cluster.DisposeAsync();

    [Fact]
    public async Task Unnoticed_loss_is_thrown_once_although_tracing_records_the_token()
    {
        using var listener = new ActivityListener
        {
            ShouldListenTo = static source => source.Name == ClientTelemetry.Name,
            Sample = static (ref _) => ActivitySamplingResult.AllData,
        };
        ActivitySource.AddActivityListener(listener);
        var held = await Locks.AcquireAsync("orders");
        Assert.True(held.IsHeld);

        await LoseLocksAsync();

        var failure = await AssertDisposalThrowsAsync(held);
        Assert.StartsWith("Lock orders was lost", failure.Message, StringComparison.Ordinal);
        await AssertDisposalSucceedsAsync(held);
    }

    [Fact]
    public async Task Either_token_or_the_checkpoint_makes_the_program_responsible()
    {
        var (watched, fenced, stored) = (await Locks.AcquireAsync("a"), await Locks.AcquireAsync("b"), await Locks.AcquireAsync("c"));
        _ = watched.Lost;
        _ = fenced.FencingToken;
        await stored.OpenCheckpointAsync();

        await LoseLocksAsync();

        await AssertDisposalSucceedsAsync(watched, fenced, stored);
    }

    [Fact]
    public async Task Loss_that_the_handle_has_reported_is_not_thrown_again()
    {
        var (polled, written, extended) = (await Locks.AcquireAsync("a"), await Locks.AcquireAsync("b"), await Locks.AcquireAsync("c"));

        await LoseLocksAsync();

        Assert.False(polled.IsHeld);
        Assert.Throws<MembershipException>(() => written.Write("value"u8));
        await Assert.ThrowsAsync<MembershipException>(() => extended.AcquireAlsoAsync("d"));
        await AssertDisposalSucceedsAsync(polled, written, extended);
    }

    [Fact]
    public async Task One_token_covers_a_unit_of_work_and_no_other()
    {
        var (watched, unwatched) = (await Locks.AcquireAsync(["a", "b"]), await Locks.AcquireAsync(["c", "d"]));
        var (first, unwatchedFirst) = (await Locks.AcquireAsync("e"), await Locks.AcquireAsync("f"));
        var (added, unwatchedAdded) = (await first.AcquireAlsoAsync("g"), await unwatchedFirst.AcquireAlsoAsync("h"));
        _ = watched["b"].FencingToken;
        _ = first.Lost;

        await LoseLocksAsync();

        await AssertDisposalSucceedsAsync(watched, added, first);
        await AssertDisposalThrowsAsync(unwatched);
        await AssertDisposalThrowsAsync(unwatchedAdded);
        await AssertDisposalSucceedsAsync(unwatchedFirst);
    }

    [Fact]
    public async Task Lock_that_was_released_in_time_is_not_lost_later()
    {
        var client = _cluster.NewClient(1);
        var (released, closed) = (await Locks.AcquireAsync("a"), await client.Locks.AcquireAsync("b"));
        await released.DisposeAsync();
        await client.DisposeAsync();

        await LoseLocksAsync();

        await AssertDisposalSucceedsAsync(released, closed);
    }

    [Fact]
    public async Task Disposing_the_client_does_not_hide_an_earlier_loss()
    {
        var client = _cluster.NewClient(1);
        var held = await client.Locks.AcquireAsync("orders");
        await LoseLocksAsync();

        await client.DisposeAsync();

        await AssertDisposalThrowsAsync(held);
    }

    private static async Task<MembershipException> AssertDisposalThrowsAsync(IAsyncDisposable handle)
    {
        var failure = await Assert.ThrowsAsync<MembershipException>(async () => await handle.DisposeAsync());
        Assert.Equal("LOCKS_LOST", failure.ErrorCode);
        return failure;
    }

    private static async Task AssertDisposalSucceedsAsync(params IAsyncDisposable[] handles)
    {
        foreach (var handle in handles) Assert.Null(await Record.ExceptionAsync(async () => await handle.DisposeAsync()));
    }

    private Task LoseLocksAsync()
    {
        _cluster.Partition([1], [2, 3]);
        return _cluster.AdvanceAsync(TimeSpan.FromSeconds(5));
    }
}

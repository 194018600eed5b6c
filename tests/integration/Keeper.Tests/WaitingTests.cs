using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests the keeper's poll loop and its timed wait for a semaphore.</summary>
public sealed class WaitingTests
{
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    private readonly ObservedTimeProvider _time = new();

    [Theory]
    [InlineData(3, true)]
    [InlineData(4, false)]
    public async Task Condition_is_polled_at_once_and_after_each_interval_up_to_the_limit(int pollsNeeded, bool holds)
    {
        var polls = 0;
        var polling = _time.PollUntilAsync(() => ++polls == pollsNeeded, Hour, 2 * Hour, CancellationToken.None);

        foreach (var pauses in new[] { 1, 2 })
        {
            await Eventually.HoldsAsync("the next pause", WaitTimeout, () => _time.DueTimes.Count == pauses);
            _time.Advance(Hour);
        }

        Assert.Equal((holds, 3), (await polling.WaitAsync(WaitTimeout), polls));
    }

    [Fact]
    public async Task Semaphore_wait_that_timed_out_does_not_take_a_later_release()
    {
        using var semaphore = new SemaphoreSlim(0);
        var expired = semaphore.WaitAsync(Hour, _time, CancellationToken.None);
        var patient = semaphore.WaitAsync(2 * Hour, _time, CancellationToken.None);

        _time.Advance(Hour);
        Assert.False(await expired.WaitAsync(WaitTimeout));
        semaphore.Release();

        Assert.True(await patient.WaitAsync(WaitTimeout));
    }

    [Fact]
    public async Task Cancelled_semaphore_wait_is_not_reported_as_a_timeout()
    {
        using var semaphore = new SemaphoreSlim(0);
        using var cancellation = new CancellationTokenSource();
        var waiting = semaphore.WaitAsync(Hour, _time, cancellation.Token);

        await cancellation.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting.WaitAsync(WaitTimeout));
    }
}

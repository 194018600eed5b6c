using System.Collections.Concurrent;
using Membership.Namespaces;
using Microsoft.Extensions.Time.Testing;

namespace Membership.Tests;

/// <summary>A <see cref="FakeTimeProvider"/> for code that arms its timers on other threads, or that reads a stepped wall clock.</summary>
/// <remarks>A timer that is armed after the test has advanced the clock never fires, so the test must first wait for it.</remarks>
internal sealed class ControlledClock : FakeTimeProvider
{
    private readonly ConcurrentQueue<(DateTimeOffset? DueAt, bool IsPeriodic)> _timers = new();

    /// <summary>How far the wall clock is set ahead. Timestamps and timers are not affected.</summary>
    public TimeSpan WallClockOffset { get; set; }

    /// <summary>The number of periodic timers created so far.</summary>
    public int PeriodicTimerCount => _timers.Count(static timer => timer.IsPeriodic);

    public override DateTimeOffset GetUtcNow() => base.GetUtcNow() + WallClockOffset;

    public override long GetTimestamp() => base.GetUtcNow().UtcTicks;

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var timer = base.CreateTimer(callback, state, dueTime, period);
        _timers.Enqueue((dueTime == Timeout.InfiniteTimeSpan ? null : base.GetUtcNow() + dueTime, period != Timeout.InfiniteTimeSpan));
        return timer;
    }

    /// <summary>Waits until enough timers have been created that fall due within the given time from now, even if disposed since.</summary>
    public Task WaitForTimersAsync(TimeSpan dueWithin, int count = 1)
    {
        var now = base.GetUtcNow();
        return Eventually.HoldsAsync(
            $"{count} timers that are due within {dueWithin}",
            () => _timers.Count(timer => timer.DueAt > now && timer.DueAt <= now + dueWithin) >= count);
    }

    /// <summary>Advances the clock step by step until the task completes, and returns the task's result.</summary>
    public async Task<T> AdvanceUntilCompletedAsync<T>(Task<T> task, TimeSpan step)
    {
        await AdvanceUntilAsync("the end of the task", step, () => task.IsCompleted);
        return await task;
    }

    /// <summary>Advances the clock step by step until the condition holds.</summary>
    public Task AdvanceUntilAsync(string description, TimeSpan step, Func<bool> condition) => Eventually.HoldsAsync(description, () =>
    {
        if (condition()) return true;
        Advance(step);
        return false;
    });
}

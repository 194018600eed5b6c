using System.Diagnostics;

namespace Membership.Namespaces;

/// <summary>Polls for a condition until a deadline, so that tests need not sleep for a guessed time.</summary>
public static class Eventually
{
    /// <summary>The deadline for something that must happen. Only a failing test waits that long, even on an overloaded host.</summary>
    private static readonly TimeSpan DefaultDeadline = TimeSpan.FromSeconds(60);

    private static readonly TimeSpan FirstPollInterval = TimeSpan.FromMilliseconds(1);
    private static readonly TimeSpan SteadyPollInterval = TimeSpan.FromMilliseconds(15);
    private static readonly TimeSpan MaxPollInterval = TimeSpan.FromMilliseconds(400);

    /// <summary>Polls until the condition holds and returns the elapsed time.</summary>
    /// <param name="description">A description of the expected state, for the timeout message.</param>
    /// <exception cref="TimeoutException">
    /// The deadline passed. The message includes <paramref name="description"/> and the result of <paramref name="describeState"/>.
    /// </exception>
    public static async Task<TimeSpan> HoldsAsync(
        string description, TimeSpan deadline, Func<Task<bool>> condition, Func<string>? describeState = null)
    {
        var started = Stopwatch.GetTimestamp();
        var interval = FirstPollInterval.Ticks;
        for (var polled = started; !await condition(); polled = Stopwatch.GetTimestamp())
        {
            if (Stopwatch.GetElapsedTime(started) > deadline)
                throw new TimeoutException(
                    $"timed out after {deadline.TotalSeconds:0.##} s waiting for: "
                    + $"{description}{(describeState is null ? "" : $"; last observed: {describeState()}")}");

            // A condition that starts a program must not take a whole core from the daemons that it waits for.
            var cost = Stopwatch.GetElapsedTime(polled);
            await Task.Delay(TimeSpan.FromTicks(Math.Clamp(cost.Ticks, interval, MaxPollInterval.Ticks)));
            interval = Math.Min(2 * interval, SteadyPollInterval.Ticks);
        }

        return Stopwatch.GetElapsedTime(started);
    }

    /// <inheritdoc cref="HoldsAsync(string, TimeSpan, Func{Task{bool}}, Func{string}?)"/>
    public static Task<TimeSpan> HoldsAsync(
        string description, TimeSpan deadline, Func<bool> condition, Func<string>? describeState = null) =>
        HoldsAsync(description, deadline, () => Task.FromResult(condition()), describeState);

    /// <summary>Polls for up to a minute until the condition holds, and returns the elapsed time.</summary>
    /// <inheritdoc cref="HoldsAsync(string, TimeSpan, Func{Task{bool}}, Func{string}?)"/>
    public static Task<TimeSpan> HoldsAsync(string description, Func<Task<bool>> condition, Func<string>? describeState = null) =>
        HoldsAsync(description, DefaultDeadline, condition, describeState);

    /// <inheritdoc cref="HoldsAsync(string, Func{Task{bool}}, Func{string}?)"/>
    public static Task<TimeSpan> HoldsAsync(string description, Func<bool> condition, Func<string>? describeState = null) =>
        HoldsAsync(description, DefaultDeadline, condition, describeState);
}

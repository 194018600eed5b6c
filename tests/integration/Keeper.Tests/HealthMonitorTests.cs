using Membership.Keeper.HealthChecks;

namespace Membership.Keeper.Tests;

/// <summary>Tests when health checks run and how their results are counted, without real time.</summary>
public class HealthMonitorTests
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    /// <param name="results">One character for each check: + passes, - fails.</param>
    /// <param name="verdicts">The verdict after each check.</param>
    [Theory]
    [InlineData(true, "--+--+---", "++++++++-")]
    [InlineData(true, "---+-++", "++----+")]
    [InlineData(false, "+-++-", "---++")]
    public void Only_consecutive_results_count_towards_fall_and_rise(bool isPassing, string results, string verdicts)
    {
        var (verdict, settings) = (new HealthVerdict(isPassing), new HealthSettings(Fall: 3, Rise: 2));

        var actual = string.Concat(results.Select(result =>
            (verdict = verdict.After(result == '+' ? null : new CheckFailure("down"), settings)).IsPassing ? '+' : '-'));

        Assert.Equal(verdicts, actual);
    }

    [Fact]
    public async Task Interval_counts_from_the_start_of_a_check_and_an_overdue_check_starts_at_once()
    {
        var check = new SlowCheck([1000, 1500, 300]);
        var monitor = new HealthMonitor(check, new HealthSettings(EveryMs: 1000, TimeoutMs: SlowCheck.TimeoutMs), check, Assert.Fail);

        monitor.Start(isPassing: true);

        Assert.Equal(TimeSpan.FromMilliseconds(700), await check.FirstPause.Task.WaitAsync(WaitTimeout));
        await monitor.StopAsync();
        Assert.Equal(3, monitor.Verdict.Passes);
    }

    /// <summary>A clock that advances only by the durations of the checks, and whose timers never fire.</summary>
    private sealed class SlowCheck(int[] durationsMs) : TimeProvider, IHealthCheck
    {
        public const int TimeoutMs = 9000;

        private readonly Queue<int> _durationsMs = new(durationsMs);
        private long _nowMs;

        public TaskCompletionSource<TimeSpan> FirstPause { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public string Target => "test";

        public override long TimestampFrequency => 1000;

        public override long GetTimestamp() => _nowMs;

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            if (dueTime != TimeSpan.FromMilliseconds(TimeoutMs)) FirstPause.TrySetResult(dueTime);
            return base.CreateTimer(callback, state, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        }

        public Task<string?> RunAsync(CancellationToken cancellationToken)
        {
            _nowMs += _durationsMs.Dequeue();
            return Task.FromResult<string?>(null);
        }
    }
}

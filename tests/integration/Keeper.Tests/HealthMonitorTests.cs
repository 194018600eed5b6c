using Membership.Keeper.HealthChecks;
using Membership.Namespaces;
using Microsoft.Extensions.Time.Testing;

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
        var (verdict, settings) = (new HealthVerdict(isPassing), new HealthSettings(ConfiguredFall: 3, ConfiguredRise: 2));

        var actual = string.Concat(results.Select(result =>
            (verdict = verdict.After(result == '+' ? null : new CheckFailure("down"), settings)).IsPassing ? '+' : '-'));

        Assert.Equal(verdicts, actual);
    }

    [Theory]
    [InlineData("--+-+", false)]
    [InlineData("--+--+", true)]
    [InlineData("--+--+++++++", true)]
    [InlineData("--+--+++++++++", false)]
    public void Checks_that_fail_often_are_reported_although_the_verdict_stays(string results, bool isReported)
    {
        var verdict = results.Aggregate(
            new HealthVerdict(true),
            static (before, result) =>
                before.After(result == '+' ? null : new CheckFailure("down"), new HealthSettings(ConfiguredFall: 3)));

        Assert.Equal((true, isReported), (verdict.IsPassing, verdict.DescribeFrequentFailures("web") is not null));
    }

    [Fact]
    public async Task Interval_counts_from_the_start_of_a_check_and_an_overdue_check_starts_at_once()
    {
        var time = new ObservedTimeProvider();
        var timeout = TimeSpan.FromSeconds(9);
        var settings = new HealthSettings(ConfiguredEveryMs: 1000, ConfiguredTimeoutMs: (int)timeout.TotalMilliseconds);
        var monitor = new HealthMonitor(new PassingCheck(time, new([1000, 1500, 300, 0])), settings, time, Assert.Fail);

        monitor.Start(isPassing: true);
        await Eventually.HoldsAsync("the first pause", WaitTimeout, () => time.DueTimes.Any(due => due != timeout));

        Assert.Equal(TimeSpan.FromMilliseconds(700), time.DueTimes.Single(due => due != timeout));
        Assert.Equal(3, monitor.Verdict.Passes);
        time.Advance(TimeSpan.FromMilliseconds(700));
        await Eventually.HoldsAsync("the fourth check", WaitTimeout, () => monitor.Verdict.Passes == 4);
        await monitor.StopAsync();
    }

    /// <summary>A check whose runs take the given times on the fake clock.</summary>
    private sealed class PassingCheck(FakeTimeProvider time, Queue<int> durationsMs) : IHealthCheck
    {
        public string Target => "test";

        public Task<string?> RunAsync(CancellationToken cancellationToken)
        {
            time.Advance(TimeSpan.FromMilliseconds(durationsMs.Dequeue()));
            return Task.FromResult<string?>(null);
        }
    }
}

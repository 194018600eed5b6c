using Membership.Keeper.HealthChecks;
using Membership.Keeper.Runs;
using Microsoft.Extensions.Time.Testing;

namespace Membership.Keeper.Tests;

/// <summary>Tests that a check which ignores its timeout is noticed, without real time.</summary>
public class OverdueCheckTests
{
    [Fact]
    public async Task Check_that_ignores_its_timeout_leaves_the_verdict_passing_and_is_measured_until_it_ends()
    {
        var (time, check) = (new FakeTimeProvider(), new BlockedCheck());
        var monitor = new HealthMonitor(check, new HealthSettings(), time, Assert.Fail);
        monitor.Start(isPassing: true);
        await check.Begun.Task;

        time.Advance(TimeSpan.FromHours(1));

        Assert.Equal((true, TimeSpan.FromHours(1)), (monitor.Verdict.IsPassing, monitor.Watch.Elapsed));
        check.Result.SetResult(null);
        await monitor.StopAsync();
        Assert.Equal(TimeSpan.Zero, monitor.Watch.Elapsed);
    }

    [Theory]
    [InlineData("""{"check_timeout_ms":5000}""", 50)]
    [InlineData("{}", 150)]
    [InlineData("""{"health":{"tcp":"127.0.0.1:80","timeout_ms":600000}}""", 630)]
    public void Check_is_overdue_only_long_after_its_own_timeout(string settings, int limitSeconds)
    {
        Assert.Null(OverdueChecks.Describe(TimeSpan.FromSeconds(limitSeconds), settings));
        Assert.NotNull(OverdueChecks.Describe(TimeSpan.FromSeconds(limitSeconds + 1), settings));
    }

    private sealed class BlockedCheck : IHealthCheck
    {
        public TaskCompletionSource Begun { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public TaskCompletionSource<string?> Result { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public string Target => "test";

        public Task<string?> RunAsync(CancellationToken cancellationToken)
        {
            Begun.TrySetResult();
            return Result.Task;
        }
    }
}

using Membership.Daemon.Infrastructure;
using Microsoft.Extensions.Time.Testing;

namespace Membership.Daemon.Tests.Text;

public sealed class LogRateLimiterTests
{
    private readonly FakeTimeProvider _time = new();

    [Fact]
    public void Repeated_line_is_suppressed_and_summarized_after_ten_seconds()
    {
        var limiter = new LogRateLimiter(_time);

        Assert.True(limiter.ShouldLog("a"));
        for (var i = 0; i < 1234; i++) Assert.False(limiter.ShouldLog("a"));
        Assert.Empty(limiter.TakeDueSummaries());
        _time.Advance(TimeSpan.FromSeconds(10));

        Assert.Equal([new LogRateLimiter.RepeatSummary("a", 1234, 10)], limiter.TakeDueSummaries());
        Assert.True(limiter.ShouldLog("a"));
    }

    [Fact]
    public void At_most_ten_distinct_lines_are_logged_per_second()
    {
        var limiter = new LogRateLimiter(_time);

        Assert.Equal(10, Enumerable.Range(0, 5000).Count(i => limiter.ShouldLog($"line {i}")));
        Assert.Equal(4990, limiter.TakeDroppedCount());
        _time.Advance(TimeSpan.FromSeconds(1));

        Assert.True(limiter.ShouldLog("later"));
    }
}

using Membership.Daemon.Infrastructure;

namespace Membership.Daemon.Tests.Text;

public sealed class LineFoldingTests
{
    private readonly HandTime _time = new();

    [Fact]
    public void A_repeat_is_counted_and_told_once_ten_seconds_later()
    {
        var folding = new LogRateLimiter(_time);

        Assert.True(folding.ShouldLog("a"));
        for (var i = 0; i < 1234; i++) Assert.False(folding.ShouldLog("a"));
        Assert.Empty(folding.TakeDueSummaries());
        _time.Pass(TimeSpan.FromSeconds(10));

        Assert.Equal([new LogRateLimiter.RepeatSummary("a", 1234, 10)], folding.TakeDueSummaries());
        Assert.True(folding.ShouldLog("a"));
    }

    [Fact]
    public void Nobody_gets_more_than_ten_different_lines_a_second()
    {
        var folding = new LogRateLimiter(_time);

        Assert.Equal(10, Enumerable.Range(0, 5000).Count(i => folding.ShouldLog($"line {i}")));
        Assert.Equal(4990, folding.TakeDroppedCount());
        _time.Pass(TimeSpan.FromSeconds(1));

        Assert.True(folding.ShouldLog("later"));
    }
}

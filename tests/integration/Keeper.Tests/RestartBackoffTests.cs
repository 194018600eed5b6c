namespace Membership.Keeper.Tests;

/// <summary>Tests the keeper's backoff delay before it restarts a resource that keeps failing.</summary>
public sealed class RestartBackoffTests
{
    private readonly ManualTime _time = new();

    [Fact]
    public void The_pause_doubles_to_two_seconds_and_stays_there_far_beyond_the_largest_restart_limit()
    {
        var backoff = new RestartBackoff(_time);
        List<double> pauses = [];

        for (var failure = 0; failure < 100_000; failure++)
        {
            backoff.RecordFailure("app");
            pauses.Add(backoff.GetDelay("app").TotalMilliseconds);
            _time.Now += backoff.GetDelay("app");
        }

        Assert.Equal([0, 250, 500, 1000, 2000], pauses.Take(5));
        Assert.Equal([2000], pauses.Skip(5).Distinct());
    }

    [Fact]
    public void Failures_ten_seconds_apart_are_unrelated()
    {
        var backoff = new RestartBackoff(_time);
        backoff.RecordFailure("app");
        backoff.RecordFailure("app");

        _time.Now += TimeSpan.FromSeconds(10);
        var afterRest = backoff.GetDelay("app");
        backoff.RecordFailure("app");

        Assert.Equal((TimeSpan.Zero, TimeSpan.Zero), (afterRest, backoff.GetDelay("app")));
    }

    private sealed class ManualTime : TimeProvider
    {
        public TimeSpan Now { get; set; }

        public override long TimestampFrequency => TimeSpan.TicksPerSecond;

        public override long GetTimestamp() => Now.Ticks;
    }
}

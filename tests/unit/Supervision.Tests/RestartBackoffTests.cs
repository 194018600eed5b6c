using Xunit;

namespace Membership.Supervision.Tests;

/// <summary>Tests the keeper's backoff delay before it restarts a resource that keeps failing.</summary>
public sealed class RestartBackoffTests
{
    private Moment _now;

    [Fact]
    public void Backoff_doubles_up_to_two_seconds_and_stays_there_after_any_number_of_failures()
    {
        var backoff = new RestartBackoff();
        List<double> delays = [];

        for (var failure = 0; failure < 100_000; failure++)
        {
            backoff.RecordFailure(_now, "app");
            delays.Add(backoff.GetDelay(_now, "app").TotalMilliseconds);
            _now = _now with { Ns = _now.After(backoff.GetDelay(_now, "app")) };
        }

        Assert.Equal([0, 250, 500, 1000, 2000], delays.Take(5));
        Assert.Equal([2000], delays.Skip(5).Distinct());
    }

    [Fact]
    public void Backoff_resets_after_ten_seconds_without_a_failure()
    {
        var backoff = new RestartBackoff();
        backoff.RecordFailure(_now, "app");
        backoff.RecordFailure(_now, "app");

        _now = _now with { Ns = _now.After(TimeSpan.FromSeconds(10)) };
        var afterQuietPeriod = backoff.GetDelay(_now, "app");
        backoff.RecordFailure(_now, "app");

        Assert.Equal((TimeSpan.Zero, TimeSpan.Zero), (afterQuietPeriod, backoff.GetDelay(_now, "app")));
    }
}

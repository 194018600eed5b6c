using Microsoft.Extensions.Time.Testing;

namespace Membership.Keeper.Tests;

/// <summary>Tests the keeper's backoff delay before it restarts a resource that keeps failing.</summary>
public sealed class RestartBackoffTests
{
    private readonly FakeTimeProvider _time = new();

    [Fact]
    public void Backoff_doubles_up_to_two_seconds_and_stays_there_after_any_number_of_failures()
    {
        var backoff = new RestartBackoff(_time);
        List<double> delays = [];

        for (var failure = 0; failure < 100_000; failure++)
        {
            backoff.RecordFailure("app");
            delays.Add(backoff.GetDelay("app").TotalMilliseconds);
            _time.Advance(backoff.GetDelay("app"));
        }

        Assert.Equal([0, 250, 500, 1000, 2000], delays.Take(5));
        Assert.Equal([2000], delays.Skip(5).Distinct());
    }

    [Fact]
    public void Backoff_resets_after_ten_seconds_without_a_failure()
    {
        var backoff = new RestartBackoff(_time);
        backoff.RecordFailure("app");
        backoff.RecordFailure("app");

        _time.Advance(TimeSpan.FromSeconds(10));
        var afterQuietPeriod = backoff.GetDelay("app");
        backoff.RecordFailure("app");

        Assert.Equal((TimeSpan.Zero, TimeSpan.Zero), (afterQuietPeriod, backoff.GetDelay("app")));
    }
}

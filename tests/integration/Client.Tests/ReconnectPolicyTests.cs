using System.Runtime.CompilerServices;
using Xunit;

namespace Membership.Client.Tests;

public sealed class ReconnectPolicyTests
{
    private static readonly MembershipClientOptions Options = new()
    {
        ReconnectDelayMin = TimeSpan.FromMilliseconds(100),
        ReconnectDelayMax = TimeSpan.FromSeconds(1),
        ConnectFor = TimeSpan.FromSeconds(5),
        ReconnectFor = TimeSpan.FromSeconds(20),
    };

    [Fact]
    public void Delays_double_up_to_the_maximum_with_at_most_50_percent_jitter()
    {
        var reconnect = new ReconnectPolicy(Options, new Random(7));

        var delays = Enumerable.Range(0, 7)
            .Select(_ => reconnect.OnFailed(TimeSpan.Zero, MembershipReason.Unavailable)!.Value.TotalMilliseconds)
            .ToList();

        double[] longest = [100, 200, 400, 800, 1000, 1000, 1000];
        for (int index = 0; index < delays.Count; index++) Assert.InRange(delays[index], longest[index] / 2, longest[index]);
        Assert.True(delays.Distinct().Count() == delays.Count);
    }

    [Fact]
    public void Same_random_seed_gives_the_same_delays()
    {
        static List<TimeSpan?> Run()
        {
            var reconnect = new ReconnectPolicy(Options, new Random(7));
            return [.. Enumerable.Range(0, 5).Select(_ => reconnect.OnFailed(TimeSpan.Zero, MembershipReason.Unavailable))];
        }

        Assert.Equal(Run(), Run());
    }

    [Fact]
    public void Successful_connection_resets_the_backoff_and_the_retry_window()
    {
        var reconnect = new ReconnectPolicy(Options, new Random(7));
        for (int second = 0; second < 5; second++) reconnect.OnFailed(TimeSpan.FromSeconds(second), MembershipReason.Unavailable);

        reconnect.OnConnected();

        Assert.InRange(reconnect.OnFailed(TimeSpan.FromSeconds(100), MembershipReason.Unavailable)!.Value.TotalMilliseconds, 50, 100);
        Assert.NotNull(reconnect.OnFailed(TimeSpan.FromSeconds(119), MembershipReason.Unavailable));
        Assert.Null(reconnect.OnFailed(TimeSpan.FromSeconds(120), MembershipReason.Unavailable));
    }

    [Fact]
    public void First_connection_is_retried_for_ConnectFor_instead_of_ReconnectFor()
    {
        var reconnect = new ReconnectPolicy(Options, new Random(7));

        Assert.NotNull(reconnect.OnFailed(TimeSpan.FromSeconds(1), MembershipReason.Unavailable));
        Assert.NotNull(reconnect.OnFailed(TimeSpan.FromSeconds(5), MembershipReason.Unavailable));
        Assert.Null(reconnect.OnFailed(TimeSpan.FromSeconds(6), MembershipReason.Unavailable));
    }

    [Theory]
    [InlineData(MembershipReason.Denied)]
    [InlineData(MembershipReason.Unsupported)]
    [InlineData(MembershipReason.Invalid)]
    [InlineData(MembershipReason.NotFound)]
    public void Permanent_errors_are_not_retried(MembershipReason reason)
    {
        var reconnect = new ReconnectPolicy(Options, new Random(7));
        reconnect.OnConnected();

        Assert.Null(reconnect.OnFailed(TimeSpan.Zero, reason));
    }

    [Fact]
    public void Internal_errors_end_the_retries_although_each_connection_succeeds()
    {
        var reconnect = new ReconnectPolicy(Options, new Random(7));

        var delays = Enumerable.Range(0, InternalErrorRetryBudget.AttemptsMax)
            .Select(attempt => FailInternally(reconnect, TimeSpan.FromSeconds(3 * attempt)));

        Assert.Equal([true, true, true, true, false], delays.Select(delay => delay is not null));
    }

    [Fact]
    public void Rare_internal_errors_are_retried_indefinitely()
    {
        var reconnect = new ReconnectPolicy(Options, new Random(7));

        Assert.All(Enumerable.Range(0, 20), day => Assert.NotNull(FailInternally(reconnect, TimeSpan.FromDays(day))));
    }

    [Theory]
    [InlineData(64)]
    [InlineData(1024)]
    [InlineData(int.MaxValue - 1)]
    [InlineData(int.MaxValue)]
    public void Delay_stays_at_the_maximum_up_to_the_largest_failure_count(int failures)
    {
        var reconnect = new ReconnectPolicy(Options, new Random(7));
        Failures(reconnect) = failures;

        for (var further = 0; further < 3; further++)
            Assert.InRange(reconnect.OnFailed(TimeSpan.Zero, MembershipReason.Unavailable)!.Value.TotalMilliseconds, 500, 1000);
    }

    [Fact]
    public void Largest_configurable_delay_is_clamped_to_a_value_that_timers_accept()
    {
        var reconnect = new ReconnectPolicy(Options with { ReconnectDelayMax = TimeSpan.MaxValue }, new Random(7));
        Failures(reconnect) = int.MaxValue;

        var delay = reconnect.OnFailed(TimeSpan.Zero, MembershipReason.Unavailable)!.Value;

        using var timer = new CancellationTokenSource(delay);
        Assert.InRange(delay, Delays.MaxDelay / 2, Delays.MaxDelay);
    }

    private static TimeSpan? FailInternally(ReconnectPolicy reconnect, TimeSpan now)
    {
        reconnect.OnConnected();
        return reconnect.OnFailed(now, MembershipReason.Internal);
    }

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_failures")]
    private static extern ref int Failures(ReconnectPolicy reconnect);
}

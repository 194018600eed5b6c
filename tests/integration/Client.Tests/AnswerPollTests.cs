using Xunit;

namespace Membership.Client.Tests;

/// <summary>Tests when a client spins, instead of sleeping, while it waits for the response to a lock request.</summary>
public sealed class AnswerPollTests
{
    private static readonly TimeSpan Longest = TimeSpan.FromMicroseconds(300);
    private readonly ResponseSpinPolicy _poll = new(Longest);

    [Fact]
    public void It_looks_only_while_answers_come_in_time() =>
        Assert.Equal([false, true, true, false, false, true], ((double[])[0.5, 0.5, 2, 2, 0.5, 0.5]).Select(took => Waits(_poll, hasAsked: true, Longest * took)));

    [Fact]
    public void It_looks_no_longer_than_it_may()
    {
        Waits(_poll, hasAsked: true, Longest / 2);
        _poll.BeginWait(hasSentRequest: true);

        Assert.Equal((true, false), (_poll.ShouldSpin(Longest * 0.9), _poll.ShouldSpin(Longest)));
    }

    [Fact]
    public void A_wait_for_which_nobody_has_asked_is_slept_and_teaches_nothing()
    {
        Waits(_poll, hasAsked: false, Longest / 2);
        Assert.False(Waits(_poll, hasAsked: true, Longest / 2));
        Assert.False(Waits(_poll, hasAsked: false, Longest * 2));
        Assert.True(Waits(_poll, hasAsked: true, Longest / 2));
    }

    [Fact]
    public void With_no_time_for_it_it_never_looks()
    {
        var never = new ResponseSpinPolicy(TimeSpan.Zero);

        Assert.Equal([false, false], [Waits(never, hasAsked: true, TimeSpan.Zero), Waits(never, hasAsked: true, TimeSpan.Zero)]);
    }

    [Theory]
    [InlineData(-1)]
    [InlineData(11)]
    public void A_time_that_makes_no_sense_is_refused(int milliseconds) =>
        Assert.StartsWith("LockPollMax is", Assert.Single(new MembershipClientOptions { LockPollMax = TimeSpan.FromMilliseconds(milliseconds) }.Check()), StringComparison.Ordinal);

    // Simulates one wait and returns true if the wait began by spinning.
    private static bool Waits(ResponseSpinPolicy poll, bool hasAsked, TimeSpan took)
    {
        poll.BeginWait(hasAsked);
        var looks = poll.ShouldSpin(TimeSpan.Zero);
        poll.EndWait(took);
        return looks;
    }
}

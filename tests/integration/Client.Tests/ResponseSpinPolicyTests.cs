using Xunit;

namespace Membership.Client.Tests;

/// <summary>Tests when a client spins, instead of sleeping, while it waits for the response to a lock request.</summary>
public sealed class ResponseSpinPolicyTests
{
    private static readonly TimeSpan MaxSpin = TimeSpan.FromMicroseconds(300);
    private readonly ResponseSpinPolicy _policy = new(MaxSpin);

    [Fact]
    public void Client_spins_only_while_responses_arrive_within_the_spin_limit() =>
        Assert.Equal(
            [false, true, true, false, false, true],
            ((double[])[0.5, 0.5, 2, 2, 0.5, 0.5]).Select(elapsed => SimulateWait(_policy, hasSentRequest: true, MaxSpin * elapsed)));

    [Fact]
    public void Spinning_stops_at_the_spin_limit()
    {
        SimulateWait(_policy, hasSentRequest: true, MaxSpin / 2);
        _policy.BeginWait(hasSentRequest: true);

        Assert.Equal((true, false), (_policy.ShouldSpin(MaxSpin * 0.9), _policy.ShouldSpin(MaxSpin)));
    }

    [Fact]
    public void Wait_without_a_pending_request_never_spins_and_does_not_affect_later_waits()
    {
        SimulateWait(_policy, hasSentRequest: false, MaxSpin / 2);
        Assert.False(SimulateWait(_policy, hasSentRequest: true, MaxSpin / 2));
        Assert.False(SimulateWait(_policy, hasSentRequest: false, MaxSpin * 2));
        Assert.True(SimulateWait(_policy, hasSentRequest: true, MaxSpin / 2));
    }

    [Fact]
    public void Spin_limit_of_zero_disables_spinning()
    {
        var never = new ResponseSpinPolicy(TimeSpan.Zero);

        Assert.Equal(
            [false, false],
            [SimulateWait(never, hasSentRequest: true, TimeSpan.Zero), SimulateWait(never, hasSentRequest: true, TimeSpan.Zero)]);
    }

    [Theory]
    [InlineData(-1)]
    [InlineData(11)]
    public void LockPollMax_outside_the_allowed_range_is_rejected(int milliseconds) =>
        Assert.StartsWith(
            "LockPollMax is", Assert.Single(new MembershipClientOptions { LockPollMax = TimeSpan.FromMilliseconds(milliseconds) }.Check()),
            StringComparison.Ordinal);

    // Simulates one wait and returns true if the wait began by spinning.
    private static bool SimulateWait(ResponseSpinPolicy policy, bool hasSentRequest, TimeSpan elapsed)
    {
        policy.BeginWait(hasSentRequest);
        var spins = policy.ShouldSpin(TimeSpan.Zero);
        policy.EndWait(elapsed);
        return spins;
    }
}

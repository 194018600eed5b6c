using Membership.Keeper.Addresses;
using Membership.KeeperContract;
using Microsoft.Extensions.Time.Testing;

namespace Membership.Keeper.Tests;

/// <summary>Checks when a lost carrier counts as a failure, given the rest of the lease at each check.</summary>
public class CarrierLossTests
{
    [Theory]
    [InlineData(0, null, new long[] { 100, 50, 0, 0, 0 })]
    [InlineData(0, null, new long[] { 100, 140, 90, 40, 0, 140 })]
    [InlineData(0, 3, new long[] { 100, 140, 90, 140, 90 })]
    [InlineData(250, 5, new long[] { 100, 140, 90, 140, 90, 140 })]
    [InlineData(250, null, new long[] { 40, 45, 45, 0, 0, 0, 0 })]
    [InlineData(200, 8, new long[] { 100, 50, 0, 0, 0, 140, 140, 140, 140 })]
    public void Address_fails_only_after_its_grace_and_while_the_lease_is_renewed(long graceMs, int? failingCheck, long[] remainingMs)
    {
        var time = new FakeTimeProvider();
        var loss = new CarrierLoss(time);
        var policy = new LeaseExpiryPolicy(LeaseExpiryAction.Silence, 8000, Guarded: false, []) { CarrierGraceMs = graceMs };

        int? failedAt = null;
        foreach (var (check, remaining) in remainingMs.Index())
        {
            if (loss.HasFailed(policy, remaining)) failedAt ??= check;
            time.Advance(CarrierLoss.CheckInterval);
        }

        Assert.Equal(failingCheck, failedAt);
    }

    [Fact]
    public void Grace_begins_again_when_another_node_becomes_better_off()
    {
        var time = new FakeTimeProvider();
        var loss = new CarrierLoss(time);
        bool HasFailedAfter(int seconds, long graceMs)
        {
            time.Advance(TimeSpan.FromSeconds(seconds));
            return loss.HasFailed(new(LeaseExpiryAction.Silence, 8000, Guarded: false, []) { CarrierGraceMs = graceMs }, 900);
        }

        Assert.False(HasFailedAfter(0, 3000));
        Assert.False(HasFailedAfter(60, long.MaxValue));
        Assert.False(HasFailedAfter(1, 3000));
        Assert.False(HasFailedAfter(2, 3000));
        Assert.True(HasFailedAfter(1, 3000));
    }

    [Fact]
    public void Address_that_ends_with_the_lease_fails_at_once() =>
        Assert.True(new CarrierLoss(new FakeTimeProvider()).HasFailed(policy: null, remainingLeaseMs: 900));
}

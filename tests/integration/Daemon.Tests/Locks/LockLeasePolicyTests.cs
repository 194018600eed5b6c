using Membership.Daemon.Locks;

namespace Membership.Daemon.Tests.Locks;

/// <summary>Tests which lease a client gets, and which leases a restarted development daemon may end early.</summary>
public sealed class LockLeasePolicyTests
{
    [Theory]
    [InlineData(null, true, true)]
    [InlineData(null, false, false)]
    [InlineData(60_000U, false, false)]
    [InlineData(600_000U, true, false)]
    public void Only_the_default_lease_of_a_local_client_has_a_return_timeout(uint? chosen, bool isWatched, bool hasTimeout)
    {
        var policy = new LockLeasePolicy(static () => TimeSpan.FromHours(1), isDevelopment: true);

        Assert.Equal(hasTimeout, policy.GetReturnTimeout(policy.Choose(chosen, 30_000, isWatched, hasResumed: false)) is not null);
    }

    [Theory]
    [InlineData(null, 30_000U, 60, 30)]
    [InlineData(null, 30_000U, 10, 10)]
    [InlineData(null, 30_000U, 0, 0)]
    [InlineData(null, 0U, 60, 0)]
    [InlineData(0U, 30_000U, 60, 0)]
    public void Default_of_a_library_yields_to_a_choice_and_to_the_limit(uint? chosen, uint preset, int limitSeconds, int seconds)
    {
        var policy = new LockLeasePolicy(() => TimeSpan.FromSeconds(limitSeconds), isDevelopment: false);

        Assert.Equal(TimeSpan.FromSeconds(seconds), policy.Choose(chosen, preset, isWatched: true, hasResumed: false));
    }
}

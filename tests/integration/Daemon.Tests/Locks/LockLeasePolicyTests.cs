using Membership.Daemon.Locks;

namespace Membership.Daemon.Tests.Locks;

/// <summary>Tests which leases a restarted development daemon may end early.</summary>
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

        Assert.Equal(hasTimeout, policy.GetReturnTimeout(policy.Choose(chosen, isWatched, hasResumed: false)) is not null);
    }
}

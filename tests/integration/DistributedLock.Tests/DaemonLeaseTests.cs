using Medallion.Threading;
using Membership.Client;
using Membership.Namespaces;
using Xunit;

namespace Membership.DistributedLock.Tests;

/// <summary>The lease that a real daemon gives to the provider's locks.</summary>
[Trait("Depth", "system")]
public sealed class DaemonLeaseTests
{
    [Theory]
    [InlineData("60s", 30_000U)]
    [InlineData("10s", 10_000U)]
    [InlineData("0s", 0U)]
    public async Task Default_lease_is_at_most_the_limit_and_covers_only_the_provider(string limit, uint leaseMs)
    {
        await using var cluster = new LoopbackCluster(nodes: 1, $"api: {{ lock_lease_max: {limit} }}\n");
        await cluster.StartAllAsync();
        await using var client = MembershipClient.Create(cluster.GetSocketPath(1));

        await using var own = await client.Locks.AcquireAsync("own", Waits.Deadline);
        await using var handle = await new MembershipDistributedSynchronizationProvider(client).AcquireLockAsync("orders", Waits.Deadline);

        var leases = (await client.Locks.ListAsync()).Locks.Select(static each => (each.Name, each.Holders.Single().LeaseMs));
        Assert.Equal([("orders", leaseMs), ("own", 0U)], leases);
    }
}

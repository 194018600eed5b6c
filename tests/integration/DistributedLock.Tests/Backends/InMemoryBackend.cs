using Medallion.Threading;
using Membership.Testing;

namespace Membership.DistributedLock.Tests.Backends;

/// <summary>Three nodes in this process.</summary>
public sealed class InMemoryBackend : IBackend
{
    private TestCluster _cluster = null!;   // Set by InitializeAsync.

    public async Task InitializeAsync() => _cluster = await TestCluster.StartAsync();

    public IDistributedLockProvider Provider(int client) => new MembershipDistributedSynchronizationProvider(_cluster.Client(client));

    public async Task DisruptFirstClientAsync(Task noticed)
    {
        _cluster.Partition([1], [2, 3]);
        await _cluster.AdvanceAsync(TimeSpan.FromSeconds(40));
        _cluster.Heal();
        await _cluster.SettleAsync();
        await noticed;
    }

    public async Task DisposeAsync() => await _cluster.DisposeAsync();
}

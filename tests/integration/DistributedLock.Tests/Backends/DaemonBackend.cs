using Medallion.Threading;
using Membership.Client;
using Membership.Namespaces;

namespace Membership.DistributedLock.Tests.Backends;

/// <summary>Three real daemons on the loopback interface, whose limit shortens the provider's lease and thus each disruption.</summary>
public sealed class DaemonBackend : IBackend
{
    private readonly LoopbackCluster _cluster = new(nodes: 3, "api: { lock_lease_max: 3s }\n")
    {
        ExtraArguments = static _ => ["--allow-fault-injection"],
    };

    private readonly List<MembershipClient> _clients = [];

    public async Task InitializeAsync()
    {
        await _cluster.StartAllAsync();
        for (var node = 1; node <= 3; node++)
            _clients.Add(MembershipClient.Create(new MembershipClientOptions { Endpoint = _cluster.GetSocketPath(node) }));
        await WaitUntilLocksAreGrantedAsync();
    }

    public IDistributedLockProvider Provider(int client) => new MembershipDistributedSynchronizationProvider(_clients[client - 1]);

    public async Task DisruptFirstClientAsync(Task noticed)
    {
        await _cluster.IsolateAsync(1);
        await noticed.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _cluster.IsolateAsync(1, isIsolated: false);
        await _cluster.WaitForQuorateViewAsync();
        await WaitUntilLocksAreGrantedAsync();
        await noticed;
    }

    public async Task DisposeAsync()
    {
        foreach (var client in _clients) await client.DisposeAsync();
        await _cluster.DisposeAsync();
    }

    private async Task WaitUntilLocksAreGrantedAsync()
    {
        foreach (var client in _clients) await (await client.Locks.AcquireAsync("ready").WaitAsync(Waits.Deadline)).DisposeAsync();
    }
}

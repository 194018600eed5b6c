using System.Net.Sockets;
using Medallion.Threading;
using Medallion.Threading.Redis;
using Membership.Namespaces;
using StackExchange.Redis;

namespace Membership.DistributedLock.Tests.Backends;

/// <summary>DistributedLock's own provider on one Redis server, with a short expiry and poll interval to keep the run short.</summary>
public sealed class RedisBackend : IBackend
{
    private readonly List<ConnectionMultiplexer> _connections = [];
    private DatabaseServer? _server;

    public async Task InitializeAsync()
    {
        _server = await DatabaseServer.StartRedisAsync();
        var options = new ConfigurationOptions { EndPoints = { new UnixDomainSocketEndPoint(_server.RedisSocket) }, AllowAdmin = true };
        while (_connections.Count < 3) _connections.Add(await ConnectionMultiplexer.ConnectAsync(options));
    }

    public IDistributedLockProvider Provider(int client) => new RedisDistributedSynchronizationProvider(
        _connections[client - 1].GetDatabase(),
        static options => options.Expiry(TimeSpan.FromSeconds(4)).MinValidityTime(TimeSpan.FromSeconds(1))
            .BusyWaitSleepTime(TimeSpan.FromMilliseconds(1), TimeSpan.FromMilliseconds(20)));

    public async Task DisruptFirstClientAsync(Task noticed)
    {
        await _connections[0].GetDatabase().ExecuteAsync("FLUSHALL");
        await noticed;
    }

    public async Task DisposeAsync()
    {
        foreach (var connection in _connections) await connection.DisposeAsync();
        if (_server is not null) await _server.DisposeAsync();
    }
}

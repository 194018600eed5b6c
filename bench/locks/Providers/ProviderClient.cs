using System.Net.Sockets;
using Medallion.Threading;
using Medallion.Threading.Postgres;
using Medallion.Threading.Redis;
using Membership.Client;
using Membership.DistributedLock;
using StackExchange.Redis;

namespace Membership.Bench.Locks.Providers;

/// <summary>The compared providers with their settings.</summary>
internal enum ProviderKind
{
    Membership,
    MembershipCached,
    Redis,
    RedisTuned,
    Postgres,
}

/// <summary>A DistributedLock provider with a connection of its own, over a Unix socket.</summary>
internal sealed record ProviderClient(IDistributedLockProvider Provider, IAsyncDisposable? Connection) : IAsyncDisposable
{
    public static ProviderClient Connect(ProviderKind kind, string socket)
    {
        switch (kind)
        {
            case ProviderKind.Membership or ProviderKind.MembershipCached:
                TimeSpan? lease = kind == ProviderKind.MembershipCached ? TimeSpan.Zero : null;
                var client = MembershipClient.Create(new MembershipClientOptions { Endpoint = socket, LockLease = lease });
                return new(new MembershipDistributedSynchronizationProvider(client), client);
            case ProviderKind.Redis or ProviderKind.RedisTuned:
                var redis = ConnectionMultiplexer.Connect(
                    new ConfigurationOptions { EndPoints = { new UnixDomainSocketEndPoint(socket) } });
                return new(
                    new RedisDistributedSynchronizationProvider(redis.GetDatabase(), kind == ProviderKind.Redis ? null : TuneRedis), redis);
            default:
                // The provider pools connections by connection string. A unique name gives this client its own pool.
                var connectionString = $"Host={socket};Username=postgres;Application Name={Guid.NewGuid()}";
                return new(new PostgresDistributedSynchronizationProvider(connectionString), null);
        }
    }

    public ValueTask DisposeAsync() => Connection?.DisposeAsync() ?? ValueTask.CompletedTask;

    /// <summary>Sets an expiry close to Membership's ordinary lease, and polls as often as a .NET timer can.</summary>
    private static void TuneRedis(RedisDistributedSynchronizationOptionsBuilder options) =>
        options.Expiry(TimeSpan.FromSeconds(1)).BusyWaitSleepTime(TimeSpan.FromMilliseconds(1), TimeSpan.FromMilliseconds(2));
}

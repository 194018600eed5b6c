using System.Collections.Concurrent;
using Membership.AspNetCore.Caching;
using Membership.AspNetCore.Hybrid;
using Membership.AspNetCore.Messaging;
using Membership.AspNetCore.Tests.Instances;
using Membership.Testing;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;

namespace Membership.AspNetCore.Tests.Hybrid;

/// <summary>Three instances that cache one value of a database, each on its own node.</summary>
internal sealed class HybridFarm : IAsyncDisposable
{
    public const string Key = "price", Tag = "prices";

    private readonly List<AppInstance> _instances = [];
    private int _queries;

    private HybridFarm(TestCluster cluster) => Cluster = cluster;

    public TestCluster Cluster { get; }

    public string Name { get; } = Guid.NewGuid().ToString("N");

    public string Database { get; set; } = "old";

    public int Queries => _queries;

    public ConcurrentDictionary<string, byte[]> SecondLevel { get; } = new();

    /// <summary>Runs before each write to the second level, with the instance's number and the key.</summary>
    public Func<int, string, Task> BeforeWrite { get; set; } = static (_, _) => Task.CompletedTask;

    public Func<Task> BeforeRemoval { get; set; } = static () => Task.CompletedTask;

    public AppInstance this[int instance] => _instances[instance - 1];

    /// <param name="clocks">The clocks of the first instances. The others use the system's.</param>
    public static Task<HybridFarm> StartAsync(bool hasSecondLevel, params TimeProvider[] clocks) =>
        StartAsync(hasSecondLevel, AppInstance.WaitTimeout, clocks);

    /// <param name="timeoutOfThird">How long a removal of the third instance waits for the end of a gap.</param>
    public static async Task<HybridFarm> StartAsync(bool hasSecondLevel, TimeSpan timeoutOfThird, params TimeProvider[] clocks)
    {
        var farm = new HybridFarm(await TestCluster.StartAsync());
        foreach (int node in farm.Cluster.Nodes)
        {
            farm._instances.Add(new AppInstance(services =>
            {
                if (node <= clocks.Length) services.AddSingleton(clocks[node - 1]);
                services.AddHybridCache();
                services.Configure<MembershipCacheOptions>(
                    farm.Name, options => options.Timeout = node == 3 ? timeoutOfThird : AppInstance.WaitTimeout);
                services.AddMembershipHybridCache(farm.Name).Services.UseTestCluster(farm.Cluster, node);
                if (hasSecondLevel) services.AddSingleton<IDistributedCache>(new SharedCache(farm, node));
            }));
            await farm.Group(node).Started;
        }
        return farm;
    }

    /// <summary>Starts a further instance without a second level, and returns its number.</summary>
    public async Task<int> AddWorkerAsync()
    {
        _instances.Add(new AppInstance(services => services.AddMembershipHybridCache(Name).Services.UseTestCluster(Cluster, 1)));
        await Group(_instances.Count).Started;
        return _instances.Count;
    }

    public HybridCache Cache(int instance) => this[instance].Get<HybridCache>();

    public InstanceGroup Group(int instance) => this[instance].Get<MembershipHybridCache>().Group;

    /// <param name="afterQuery">Delays the factory's return.</param>
    public Task<string> ReadAsync(
        int instance, Func<CancellationToken, Task>? afterQuery = null, CancellationToken cancellation = default) =>
        Cache(instance).GetOrCreateAsync(
            Key,
            async canceled =>
            {
                string value = Database;
                Interlocked.Increment(ref _queries);
                if (afterQuery is not null) await afterQuery(canceled);
                return value;
            },
            tags: [Tag], cancellationToken: cancellation).AsTask().WaitAsync(AppInstance.WaitTimeout, CancellationToken.None);

    public async Task<string[]> ReadAllAsync() => [await ReadAsync(1), await ReadAsync(2), await ReadAsync(3)];

    /// <summary>Waits until the instances, by default all, have processed every message that was acknowledged.</summary>
    public async Task CatchUpAsync(params int[] instances)
    {
        foreach (int instance in instances is [] ? Cluster.Nodes : instances) await Group(instance).ProbeAsync();
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var instance in _instances) await instance.DisposeAsync();
        await Cluster.DisposeAsync();
    }

    private sealed class SharedCache(HybridFarm farm, int instance) : IDistributedCache
    {
        public Task<byte[]?> GetAsync(string key, CancellationToken token = default) => Task.FromResult(Get(key));

        public async Task SetAsync(string key, byte[] value, DistributedCacheEntryOptions options, CancellationToken token = default)
        {
            await farm.BeforeWrite(instance, key);
            Set(key, value, options);
        }

        public async Task RemoveAsync(string key, CancellationToken token = default)
        {
            await farm.BeforeRemoval();
            Remove(key);
        }

        public Task RefreshAsync(string key, CancellationToken token = default) => Task.CompletedTask;

        public byte[]? Get(string key) => farm.SecondLevel.GetValueOrDefault(key)?.ToArray();

        public void Set(string key, byte[] value, DistributedCacheEntryOptions options) => farm.SecondLevel[key] = [.. value];

        public void Remove(string key) => farm.SecondLevel.TryRemove(key, out _);

        public void Refresh(string key)
        {
        }
    }
}

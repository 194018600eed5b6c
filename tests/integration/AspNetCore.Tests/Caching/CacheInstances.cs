using Membership.AspNetCore.Caching;
using Membership.Client;
using Membership.Testing;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Membership.AspNetCore.Tests.Caching;

/// <summary>Starts hosts on a test cluster, whose cache entries age by one controlled clock.</summary>
public abstract class CacheInstances : IAsyncLifetime
{
    protected const int Limit = 120_000;

    private readonly List<IHost> _hosts = [];

    protected TestCluster Cluster { get; private set; } = null!;   // set before each test

    protected FakeTimeProvider Time { get; } = new(DateTimeOffset.UtcNow);

    /// <summary>Unique, because metrics and a Redis server are shared between tests.</summary>
    protected string Name { get; } = $"{Guid.NewGuid()}";

    protected IEnumerable<IReplica> Replicas => _hosts.SelectMany(host => host.Services.GetKeyedServices<CacheReplica>(Name));

    public async Task InitializeAsync() => Cluster = await TestCluster.StartAsync(3);

    public async Task DisposeAsync()
    {
        foreach (var host in _hosts) await ((IAsyncDisposable)host).DisposeAsync();
        await Cluster.DisposeAsync();
    }

    protected static IBufferDistributedCache GetCache(IHost host) =>
        Assert.IsAssignableFrom<IBufferDistributedCache>(host.Services.GetRequiredService<IDistributedCache>());

    protected static async Task<HealthReportEntry> CheckAsync(IHost host, string name)
    {
        var checks = host.Services.GetRequiredService<HealthCheckService>();
        return (await checks.CheckHealthAsync(check => check.Name == name && check.Tags.Contains("ready"))).Entries[name];
    }

    protected Task<IHost> StartAsync(int node, Action<IServiceCollection> register)
    {
        var builder = Host.CreateEmptyApplicationBuilder(null);
        register(builder.Services.AddSingleton<TimeProvider>(Time));
        builder.Services.UseTestCluster(Cluster, node);
        return StartAsync(builder.Build());
    }

    protected async Task<IHost> StartAsync(IHost host)
    {
        lock (_hosts) _hosts.Add(host);
        await host.StartAsync();
        return host;
    }

    protected async Task<IHost> WhenListedAsync(IHost host)
    {
        await host.Services.GetRequiredKeyedService<CacheReplica>(Name).WaitUntilReadyAsync();
        return host;
    }
}

using Membership.AspNetCore.Caching;
using Membership.AspNetCore.Hybrid;
using Membership.AspNetCore.Messaging;
using Membership.Client;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Caching.Memory;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Microsoft.Extensions.DependencyInjection;

/// <summary>Registers a <see cref="HybridCache"/> whose invalidations reach all instances of an application.</summary>
public static class MembershipHybridCacheExtensions
{
    /// <summary>The name of the health check that is degraded while the cache is bypassed.</summary>
    public const string HealthCheck = "membership-hybrid-cache";

    private const string InnerKey = "Membership.AspNetCore.Hybrid.Inner";

    /// <summary>
    /// Registers Microsoft's <see cref="HybridCache"/>, in place of <c>AddHybridCache</c> or in addition to it. Each set or removal, by key
    /// or by tag, invalidates the local caches of the other instances. An instance that may miss invalidations bypasses the cache.
    /// </summary>
    /// <remarks>
    /// A set or removal throws if it has not reached the others within the <see cref="MembershipCacheOptions.Timeout"/> of the options with
    /// this name. Also calls <c>AddMembership</c>, and registers the health check <see cref="HealthCheck"/>.
    /// </remarks>
    /// <param name="services">The service collection to add to.</param>
    /// <param name="name">The application's name, 1 to 64 bytes. Instances with the same name invalidate each other's entries.</param>
    /// <param name="configure">Configures Microsoft's cache.</param>
    /// <returns>Microsoft's builder, to which you can add serializers.</returns>
    public static IHybridCacheBuilder AddMembershipHybridCache(
        this IServiceCollection services, string name, Action<HybridCacheOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(services);
        InstanceGroupNames.ValidateApplication(name);
        if (services.Any(static service => service.ServiceType == typeof(MembershipHybridCache)))
            throw new InvalidOperationException($"{nameof(AddMembershipHybridCache)} can be called only once.");
        if (configure is not null) services.Configure(configure);
        CacheOptionsValidation.Register(services);
        services.AddLogging().AddMembership().AddHealthChecks()
            .Add(new HealthCheckRegistration(HealthCheck, static provider => new HostHooks(provider), null, null));
        services.AddSingleton(provider => Create(provider, name))
            .AddSingleton<IHostedService>(static provider => new HostHooks(provider))
            .Replace(ServiceDescriptor.Singleton<HybridCache>(static provider => provider.GetRequiredService<MembershipHybridCache>()));
        return services.AddKeyedHybridCache(InnerKey, optionsName: Options.Options.DefaultName);
    }

    private static MembershipHybridCache Create(IServiceProvider provider, string name)
    {
        var options = provider.GetRequiredService<IOptions<HybridCacheOptions>>().Value;
        var shared = options.DistributedCacheServiceKey is { } key
            ? provider.GetRequiredKeyedService<IDistributedCache>(key)
            : provider.GetService<IDistributedCache>();
        var (time, logger) = (provider.GetRequiredService<TimeProvider>(), provider.GetRequiredService<ILogger<MembershipHybridCache>>());
        var index = new LocalIndex(provider.GetRequiredService<IMemoryCache>(), time);

        // Like Microsoft's cache, this one ignores a second level that is only in memory.
        var secondLevel = shared is null || shared.GetType() == typeof(MemoryDistributedCache)
            ? null
            : new SecondLevel(shared, index, options, provider, time, logger);
        var timeout = provider.GetRequiredService<IOptionsMonitor<MembershipCacheOptions>>().Get(name).Timeout;
        var invalidator = new CacheInvalidator(provider.GetRequiredService<MembershipClient>(), name, index, secondLevel, timeout, logger);
        return new MembershipHybridCache(provider.GetRequiredKeyedService<HybridCache>(InnerKey), options, index, secondLevel, invalidator);
    }

    /// <summary>Joins the group as the host starts, without delaying it, and reports the group's health.</summary>
    private sealed class HostHooks(IServiceProvider provider) : IHostedService, IHealthCheck
    {
        private readonly InstanceGroup _group = provider.GetRequiredService<MembershipHybridCache>().Group;

        public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default) =>
            Task.FromResult(_group.CheckHealth(longOutageStatus: HealthStatus.Degraded));
    }
}

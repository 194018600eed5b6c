using Membership.AspNetCore.Caching;
using Membership.AspNetCore.Sessions;
using Membership.Client;
using Membership.Client.Replicas;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Microsoft.Extensions.DependencyInjection;

/// <summary>Registers a distributed cache that has a copy in every instance of the application.</summary>
public static class DistributedCacheServiceCollectionExtensions
{
    /// <summary>Registers an <see cref="IDistributedCache"/>, both without a key and with its name as the key.</summary>
    /// <remarks>
    /// The cache is also an <see cref="IBufferDistributedCache"/>. Reads are local, and see every acknowledged write. A call that the
    /// cluster cannot serve throws <see cref="MembershipException"/>. The readiness check is named <c>membership-cache-NAME</c>.
    /// Further calls with the same name only add to the options. If sessions have this name, the cache without a key is
    /// <c>NAME/shared</c>, so that it cannot evict them. Also calls <c>AddMembership</c>.
    /// </remarks>
    /// <param name="services">The service collection to add to.</param>
    /// <param name="name">Instances that use the same name share the cache. 1 to 200 bytes of UTF-8 without control characters.</param>
    /// <param name="configure">Configures the options.</param>
    public static IServiceCollection AddMembershipDistributedCache(
        this IServiceCollection services, string name, Action<MembershipCacheOptions>? configure = null)
    {
        AddKeyedCache(services, name);
        if (configure is not null) services.Configure(name, configure);
        return services.AddSingleton(provider => provider.GetRequiredKeyedService<IDistributedCache>(
            provider.GetKeyedService<SessionEvictions>(name) is null ? name : GetSharedName(name)));
    }

    /// <summary>Registers the cache beside that of sessions. It has their options.</summary>
    internal static void AddSharedCache(IServiceCollection services, string sessions) =>
        AddReplica(services, GetSharedName(sessions), optionsName: sessions);

    internal static void AddKeyedCache(IServiceCollection services, string name)
    {
        ArgumentNullException.ThrowIfNull(services);
        ReplicaNames.Validate(name);
        CacheOptionsValidation.Register(services);
        AddReplica(services, name, optionsName: name);
    }

    private static string GetSharedName(string sessions) => $"{sessions}/shared";

    private static void AddReplica(IServiceCollection services, string name, string optionsName)
    {
        if (services.Any(service => service.ServiceType == typeof(CacheReplica) && name.Equals(service.ServiceKey))) return;
        services.AddMembership().AddHealthChecks()
            .Add(new HealthCheckRegistration(
                $"membership-cache-{name}", provider => new ReplicaService(GetReplica(provider)), null,
                [MembershipServiceCollectionExtensions.ReadyTag]))
            .Add(new HealthCheckRegistration(
                $"membership-cache-{name}-live", provider => new ReplicaLivenessCheck(GetReplica(provider)), null,
                [ReplicaServiceCollectionExtensions.LiveTag]));
        HostedReplicas.Register(services, GetReplica)
            .AddKeyedSingleton(name, (provider, _) => new CacheReplica(
                provider.GetRequiredService<MembershipClient>(), name,
                provider.GetRequiredService<IOptionsMonitor<MembershipCacheOptions>>().Get(optionsName), GetTime(provider),
                provider.GetService<ILogger<MembershipClient>>(),
                provider.GetKeyedService<SessionEvictions>(name) is { } sessions ? sessions.OnEvicted : null))
            .AddKeyedSingleton<IDistributedCache>(name, (provider, _) => new MembershipDistributedCache(
                GetReplica(provider), GetTime(provider)));

        CacheReplica GetReplica(IServiceProvider provider) => provider.GetRequiredKeyedService<CacheReplica>(name);

        static TimeProvider GetTime(IServiceProvider provider) =>
            provider.GetService<TimeProvider>() ?? provider.GetRequiredService<MembershipClient>().Options.TimeProvider;
    }
}

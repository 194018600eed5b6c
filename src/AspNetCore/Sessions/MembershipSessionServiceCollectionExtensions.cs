using Membership.AspNetCore.Caching;
using Membership.AspNetCore.DataProtection;
using Membership.AspNetCore.Sessions;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Session;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Microsoft.Extensions.DependencyInjection;

/// <summary>Registers sessions that every instance of the application can serve.</summary>
public static class MembershipSessionServiceCollectionExtensions
{
    /// <summary>Registers sessions, a distributed cache for them, and shared Data Protection keys. Then call <c>UseSession</c>.</summary>
    /// <remarks>
    /// A session is stored before its response starts, and a request fails if its session cannot be read or stored. Their cache has the
    /// name as its service key. Unless the application has another <see cref="IDistributedCache"/>, it gets a separate one, so that nothing
    /// evicts sessions. The name also names the key ring and the application for Data Protection, unless the application configures these.
    /// </remarks>
    /// <param name="services">The service collection to add to.</param>
    /// <param name="name">The name of the cache and of its <see cref="MembershipCacheOptions"/>.</param>
    /// <param name="configure">Configures the cookie and the idle timeout.</param>
    public static IServiceCollection AddMembershipSession(
        this IServiceCollection services, string name, Action<SessionOptions>? configure = null)
    {
        DistributedCacheServiceCollectionExtensions.AddKeyedCache(services, name);
        DistributedCacheServiceCollectionExtensions.AddSharedCache(services, name);
        services.AddKeyedSingleton(name, (provider, _) => new SessionEvictions(name, provider.GetRequiredService<ILogger<ISession>>()));
        if (services.LastOrDefault(static service => service.ServiceType == typeof(IDistributedCache) && !service.IsKeyedService)
            is var registered && (registered is null || registered.ImplementationType == typeof(MemoryDistributedCache)))
            services.AddMembershipDistributedCache(name);
        if (configure is not null) services.Configure(configure);
        services.AddHttpContextAccessor().AddSingleton<ISessionStore>(provider => new CommittingSessionStore(
            new DistributedSessionStore(
                provider.GetRequiredKeyedService<IDistributedCache>(name), provider.GetRequiredService<ILoggerFactory>()),
            provider.GetRequiredKeyedService<CacheReplica>(name), provider.GetRequiredService<IHttpContextAccessor>()));
        AddDefaultKeys(services, name);
        return services;
    }

    private static void AddDefaultKeys(IServiceCollection services, string name)
    {
        KeyRingHealthCheck.Register(services.AddDataProtection().Services);
        services.AddOptions<KeyManagementOptions>().PostConfigure<IServiceProvider>(
            (options, provider) => options.XmlRepository ??= CheckpointKeyRepository.Create(provider, name));

        // The default name is the content root, which may differ between instances and between deployments. This setting directly follows
        // the default, so that SetApplicationName wins even if it names the content root.
        var framework = services.First(static service => service.ServiceType == typeof(IConfigureOptions<DataProtectionOptions>)
            && service.ImplementationType?.Assembly == typeof(DataProtectionOptions).Assembly);
        services.Insert(services.IndexOf(framework) + 1, ServiceDescriptor.Singleton<IConfigureOptions<DataProtectionOptions>>(
            provider => new ConfigureOptions<DataProtectionOptions>(options =>
            {
                if (provider.GetRequiredService<IOptions<KeyManagementOptions>>().Value.XmlRepository is CheckpointKeyRepository)
                    options.ApplicationDiscriminator = name;
            })));
    }
}

using System.Diagnostics.CodeAnalysis;
using Membership.Client;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Microsoft.Extensions.DependencyInjection;

/// <summary>Registers a <see cref="MembershipClient"/> and cluster-managed services for dependency injection.</summary>
/// <example>
/// <code>
/// builder.Services.AddMembership(options => options.Endpoint = "unix:///run/membership/api.sock");
/// builder.Services.AddMembership(options => builder.Configuration.GetSection("Membership").Bind(options));
/// </code>
/// </example>
public static class MembershipServiceCollectionExtensions
{
    /// <summary>The tag of the readiness health check, which reports whether the application should receive work.</summary>
    public const string ReadyTag = "ready";

    /// <summary>The name of the health check that is unhealthy when the daemon has been unreachable for 10 s.</summary>
    public const string ConnectedCheck = "membership-connected";

    /// <summary>The name of the health check that is unhealthy when this node's partition has had no quorum for 10 s.</summary>
    public const string QuorateCheck = "membership-quorate";

    /// <summary>
    /// Registers a singleton <see cref="MembershipClient"/> that is disposed with the host, its options (validated at startup), and two
    /// health checks: <see cref="ConnectedCheck"/>, and <see cref="QuorateCheck"/> with the tag <see cref="ReadyTag"/>.
    /// </summary>
    /// <remarks>
    /// The client is also registered as <see cref="IMembershipClient"/>, <see cref="ILockClient"/>, <see cref="IResourceClient"/>,
    /// <see cref="IServiceClient"/> and <see cref="IProblemClient"/>, unless they are already registered. Further calls only add to the
    /// options.
    /// </remarks>
    /// <param name="services">The service collection to add to.</param>
    /// <param name="configure">Configures the options. If null, the client connects to the local daemon.</param>
    public static IServiceCollection AddMembership(this IServiceCollection services, Action<MembershipClientOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(services);
        var options = services.AddOptions<MembershipClientOptions>();
        if (configure is not null) options.Configure(configure);
        var registered = services.LastOrDefault(static service => service.ServiceType == typeof(MembershipClient));
        AddInterfaces(services, registered is { IsKeyedService: false } ? registered.ImplementationInstance as MembershipClient : null);
        if (registered is not null) return services;

        options.ValidateOnStart();
        options.PostConfigure<IServiceProvider>(static (configured, provider) =>
        {
            if (provider.GetService<ILogger<MembershipClient>>() is { } logger) configured.Warning ??= logger.LogUsageWarning;
        });
        services.AddSingleton<IValidateOptions<MembershipClientOptions>, OptionsValidator>();
        services.TryAddSingleton<MembershipHealthProbe>();
        services.AddSingleton(
            static provider => MembershipClient.Create(provider.GetRequiredService<IOptions<MembershipClientOptions>>().Value));
        services.AddHealthChecks()
            .Add(new HealthCheckRegistration(
                ConnectedCheck, static provider => new ConnectedHealthCheck(provider.GetRequiredService<MembershipHealthProbe>()), null,
                null))
            .Add(new HealthCheckRegistration(
                QuorateCheck, static provider => new QuorateHealthCheck(provider.GetRequiredService<MembershipHealthProbe>()), null,
                [ReadyTag]));
        return services;
    }

    /// <summary>
    /// Registers a class that the cluster runs in one process at a time, on the node that owns the <c>consumer</c> resource
    /// <paramref name="name"/>. Each start creates an instance in its own scope, and its work is canceled before the resource starts
    /// elsewhere. When the host stops, the resource is released first.
    /// </summary>
    /// <remarks>Also calls <see cref="AddMembership"/>.</remarks>
    /// <example>
    /// <code>
    /// builder.Services.AddFailoverConsumer&lt;Report&gt;("report");
    /// </code>
    /// </example>
    /// <typeparam name="T">The class to run. It is registered as scoped unless it is already registered.</typeparam>
    /// <param name="services">The service collection to add to.</param>
    /// <param name="name">The resource's name in the cluster configuration.</param>
    public static IServiceCollection AddFailoverConsumer<[DynamicallyAccessedMembers(
        DynamicallyAccessedMemberTypes.PublicConstructors)] T>(this IServiceCollection services, string name)
        where T : class, IFailoverConsumer
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        services.AddMembership().TryAddScoped<T>();
        return services.AddSingleton<IHostedService>(
            provider => ActivatorUtilities.CreateInstance<FailoverConsumerService<T>>(provider, name));
    }

    /// <summary>
    /// Registers a class that runs in one process of the cluster at a time: the one that holds the lock <paramref name="name"/>. Each start
    /// creates an instance in its own scope, and its work is canceled if the lock is lost. It needs no cluster configuration. If operators
    /// need to see and move the work, use <see cref="AddFailoverConsumer"/> instead.
    /// </summary>
    /// <remarks>Also calls <see cref="AddMembership"/>.</remarks>
    /// <example>
    /// <code>
    /// builder.Services.AddClusterSingleton&lt;Mailer&gt;("mailer");
    /// </code>
    /// </example>
    /// <typeparam name="T">The class to run. It is registered as scoped unless it is already registered.</typeparam>
    /// <param name="services">The service collection to add to.</param>
    /// <param name="name">The name of the lock.</param>
    public static IServiceCollection AddClusterSingleton<[DynamicallyAccessedMembers(
        DynamicallyAccessedMemberTypes.PublicConstructors)] T>(this IServiceCollection services, string name)
        where T : class, IClusterSingleton
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        services.AddMembership().TryAddScoped<T>();
        return services.AddSingleton<IHostedService>(provider => new ClusterSingletonService(
            name, provider, provider.GetRequiredService<ILogger<T>>(),
            static (scope, held, cancellationToken) => scope.GetRequiredService<T>().RunAsync(held, cancellationToken)));
    }

    private static void AddInterfaces(IServiceCollection services, MembershipClient? ownedByCaller)
    {
        // The container disposes the result of a factory, but not an instance.
        if (ownedByCaller is not null)
        {
            services.TryAddSingleton<IMembershipClient>(ownedByCaller);
            services.TryAddSingleton<ILockClient>(ownedByCaller.Locks);
        }

        services.TryAddSingleton<IMembershipClient>(static provider => provider.GetRequiredService<MembershipClient>());
        services.TryAddSingleton(static provider => provider.GetRequiredService<IMembershipClient>().Locks);
        services.TryAddSingleton(static provider => provider.GetRequiredService<IMembershipClient>().Resources);
        services.TryAddSingleton(static provider => provider.GetRequiredService<IMembershipClient>().Problems);
        services.TryAddSingleton(static provider => provider.GetRequiredService<IMembershipClient>().Services);
        services.TryAddSingleton(static provider => provider.GetRequiredService<IMembershipClient>().Checkpoints);
    }

    private sealed class OptionsValidator : IValidateOptions<MembershipClientOptions>
    {
        public ValidateOptionsResult Validate(string? name, MembershipClientOptions options) =>
            options.Check() is [_, ..] errors ? ValidateOptionsResult.Fail(errors) : ValidateOptionsResult.Success;
    }
}

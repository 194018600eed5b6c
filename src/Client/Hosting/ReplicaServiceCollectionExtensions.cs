using System.Diagnostics.CodeAnalysis;
using Membership.Client;
using Membership.Client.Replicas;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Microsoft.Extensions.DependencyInjection;

/// <summary>Registers replicas of shared state for dependency injection.</summary>
/// <remarks>
/// Each replica is a singleton, both without a key and with its name as the key. It loads in the background, and stops after the hosted
/// services. Its health check <c>membership-state-NAME</c> has the tag <see cref="MembershipServiceCollectionExtensions.ReadyTag"/>, and
/// is unhealthy while the replica is not listed. Its check <c>membership-state-NAME-live</c> has the tag <see cref="LiveTag"/>, and is
/// unhealthy only once the replica has stopped for good. Named <see cref="ReplicaOptions"/> with the state's name, such as those
/// bound to a section of the configuration, override the given ones. These methods also call <c>AddMembership</c>.
/// </remarks>
public static class ReplicaServiceCollectionExtensions
{
    /// <summary>The tag of the health checks that fail only when a restart of the process is the remedy.</summary>
    public const string LiveTag = "live";

    /// <summary>Registers a <see cref="Replica{TState, TResult}"/>.</summary>
    public static IServiceCollection AddReplicatedState<TState, TResult>(
        this IServiceCollection services, string name, ReplicaOptions? options = null)
        where TState : class, IReplicatedState<TState, TResult>, new() =>
        AddReplica(services, name, options, (client, logged) => new Replica<TState, TResult>(client, name, logged, awaitsDaemon: true));

    /// <summary>Registers a <see cref="ReplicatedDictionary{TValue}"/>. <see cref="ValueCodec"/> has codecs.</summary>
    public static IServiceCollection AddReplicatedDictionary<TValue>(
        this IServiceCollection services, string name, IValueCodec<TValue> codec, ReplicaOptions? options = null) =>
        AddReplica(
            services, name, options, (client, logged) => new ReplicatedDictionary<TValue>(client, name, codec, logged, awaitsDaemon: true));

    /// <summary>Registers a <see cref="ReplicatedDictionary{TValue}"/> whose values are serialized as JSON by reflection.</summary>
    [RequiresUnreferencedCode(ValueCodec.ReflectionWarning), RequiresDynamicCode(ValueCodec.ReflectionWarning)]
    public static IServiceCollection AddReplicatedDictionary<TValue>(
        this IServiceCollection services, string name, ReplicaOptions? options = null) =>
        services.AddReplicatedDictionary(name, ValueCodec.JsonByReflection<TValue>(), options);

    private static IServiceCollection AddReplica<T>(
        IServiceCollection services, string name, ReplicaOptions? options, Func<MembershipClient, ReplicaOptions, T> start)
        where T : class, IReplica
    {
        ReplicaNames.Validate(name);
        options?.Validate();
        services.AddMembership().AddHealthChecks()
            .Add(new HealthCheckRegistration(
                $"membership-state-{name}", provider => new ReplicaService(Resolve(provider)), null,
                [MembershipServiceCollectionExtensions.ReadyTag]))
            .Add(new HealthCheckRegistration(
                $"membership-state-{name}-live", provider => new ReplicaLivenessCheck(Resolve(provider)), null, [LiveTag]));
        return HostedReplicas.Register(services, provider => Resolve(provider))
            .AddKeyedSingleton<T>(name, (provider, _) => start(
                provider.GetRequiredService<MembershipClient>(),
                ReplicaService.WithLogging(
                    new BoundOptions(provider, options).Create(name), provider.GetService<ILogger<MembershipClient>>())))
            .AddSingleton<T>(Resolve);

        T Resolve(IServiceProvider provider) => provider.GetRequiredKeyedService<T>(name);
    }

    private sealed class BoundOptions(IServiceProvider provider, ReplicaOptions? given) : OptionsFactory<ReplicaOptions>(
        provider.GetServices<IConfigureOptions<ReplicaOptions>>(), provider.GetServices<IPostConfigureOptions<ReplicaOptions>>(),
        provider.GetServices<IValidateOptions<ReplicaOptions>>())
    {
        protected override ReplicaOptions CreateInstance(string name) => (given ?? new()) with { };
    }
}

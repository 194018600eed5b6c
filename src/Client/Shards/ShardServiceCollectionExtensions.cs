using System.Diagnostics.CodeAnalysis;
using Membership.Client;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Microsoft.Extensions.DependencyInjection;

/// <summary>Registers sharded work for dependency injection.</summary>
public static class ShardServiceCollectionExtensions
{
    /// <summary>
    /// Registers a class that runs once for each shard, spread evenly over the processes that register the same name. A joining process
    /// takes over only its share, and each shard only after its former owner has stopped. Each start creates an instance in its own scope.
    /// </summary>
    /// <remarks>Also calls <see cref="MembershipServiceCollectionExtensions.AddMembership"/>.</remarks>
    /// <example>
    /// <code>
    /// builder.Services.AddClusterShards&lt;Indexer&gt;("index", 16);
    /// </code>
    /// </example>
    /// <typeparam name="T">The class to run. It is registered as scoped unless it is already registered.</typeparam>
    /// <param name="services">The service collection to add to.</param>
    /// <param name="name">The name of the work: 1 to 120 bytes of UTF-8, without a slash.</param>
    /// <param name="count">
    /// The number of shards, at most <see cref="Shard.CountMax"/>. A process waits until those with another count are gone.
    /// </param>
    public static IServiceCollection AddClusterShards<[DynamicallyAccessedMembers(
        DynamicallyAccessedMemberTypes.PublicConstructors)] T>(this IServiceCollection services, string name, int count)
        where T : class, IShardWorker
    {
        ArgumentNullException.ThrowIfNull(name);
        if (ServiceNames.Check(name) is { } error) throw new ArgumentException(error, nameof(name));
        ArgumentOutOfRangeException.ThrowIfLessThan(count, 1);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(count, Shard.CountMax);
        services.AddMembership().TryAddScoped<T>();
        return services.AddSingleton<IHostedService>(provider =>
            new ShardCoordinator(new ShardLayout(name, count), typeof(T), provider, provider.GetRequiredService<ILogger<T>>())
                .CreateService());
    }
}

using Membership.Client;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;

namespace Membership.Testing;

/// <summary>Connects an application's host to a <see cref="TestCluster"/>.</summary>
public static class TestClusterServiceCollectionExtensions
{
    /// <summary>
    /// Gives the host its own client on a node of the test cluster. Once the host has started, advancing virtual time waits for each
    /// singleton and failover consumer to start (up to its first incomplete <c>await</c>) and to stop when the cluster demands it.
    /// </summary>
    /// <remarks>Call this before or after <c>AddMembership</c>. The configured endpoint and timeouts are not used.</remarks>
    /// <example>
    /// <code>
    /// builder.Services.AddClusterSingleton&lt;Mailer&gt;("mailer").UseTestCluster(cluster, node: 1);
    /// using var host = builder.Build();
    /// await host.StartAsync();
    /// await cluster.AdvanceAsync(TimeSpan.FromSeconds(10));
    /// </code>
    /// </example>
    public static IServiceCollection UseTestCluster(this IServiceCollection services, TestCluster cluster, int node)
    {
        ArgumentNullException.ThrowIfNull(cluster);
        var application = cluster.AddApplication(node);
        return services.AddMembership()
            .AddSingleton<IHostedWorkScheduler>(application)
            .Replace(ServiceDescriptor.Singleton(provider =>
                cluster.CreateClient(node, application, provider.GetRequiredService<IOptions<MembershipClientOptions>>().Value)));
    }
}

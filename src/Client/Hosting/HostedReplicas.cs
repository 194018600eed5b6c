using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;

namespace Membership.Client;

/// <summary>Starts the registered replicas with their host, and stops them all at once, so that their waits do not add up.</summary>
internal sealed class HostedReplicas(IEnumerable<HostedReplicas.Entry> entries) : IHostedLifecycleService
{
    public static IServiceCollection Register(IServiceCollection services, Func<IServiceProvider, IReplica> resolve)
    {
        services.TryAddEnumerable(ServiceDescriptor.Singleton<IHostedService, HostedReplicas>());
        return services.AddSingleton(provider => new Entry(resolve(provider)));
    }

    public Task StartingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>Runs after the last request and the other services, which may still write.</summary>
    public Task StoppedAsync(CancellationToken cancellationToken) =>
        Task.WhenAll(entries.Select(static entry => entry.Replica.DisposeAsync().AsTask()));

    internal sealed record Entry(IReplica Replica);
}

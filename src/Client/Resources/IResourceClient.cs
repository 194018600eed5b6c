namespace Membership.Client;

/// <summary>Inspects, controls and serves resources: the mockable form of <see cref="ResourceClient"/>.</summary>
public interface IResourceClient
{
    /// <summary>Gets a resource or one copy of a clone. An unknown name fails with <see cref="MembershipReason.NotFound"/>.</summary>
    Task<ClusterResource> GetAsync(string name, CancellationToken cancellationToken = default);

    /// <summary>Gets all resources, in configuration order.</summary>
    Task<IReadOnlyList<ClusterResource>> GetAllAsync(CancellationToken cancellationToken = default);

    /// <summary>Streams all resources, now and after each change. While the connection is lost, their phase is unknown.</summary>
    IAsyncEnumerable<IReadOnlyList<ClusterResource>> WatchAllAsync(CancellationToken cancellationToken = default);

    /// <inheritdoc cref="ResourceClient.MoveAsync"/>
    Task MoveAsync(string name, uint node, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="ResourceClient.StartAsync"/>
    Task StartAsync(string name, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="ResourceClient.StopAsync"/>
    Task StopAsync(string name, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="ResourceClient.RestartAsync"/>
    Task RestartAsync(string name, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="ResourceClient.ServeAsync"/>
    Task ServeAsync(string name, Func<FailoverHold, CancellationToken, Task> run, CancellationToken cancellationToken = default);
}

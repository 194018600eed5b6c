namespace Membership.Client;

/// <summary>The seam through which a test cluster keeps virtual time in step with the SDK's hosted services.</summary>
internal interface IHostedWorkScheduler
{
    /// <summary>Registers a service that the host is starting.</summary>
    void Add(ClusterWorkService service);

    /// <summary>Registers an instance of sharded work.</summary>
    void Add(ShardCoordinator coordinator);

    /// <summary>Replaces the service's delay between two attempts.</summary>
    Task PauseAsync(ClusterWorkService service, TimeSpan delay, CancellationToken cancellationToken);
}

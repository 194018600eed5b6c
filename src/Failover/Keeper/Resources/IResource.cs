using Membership.Linux;

namespace Membership.Keeper.Resources;

/// <summary>
/// The operations that every resource type performs on the node. <see cref="Supervisor"/> decides when to call them. An optional operation
/// belongs to a capability interface, which <see cref="ResourceCapabilities.Find"/> looks up.
/// </summary>
/// <remarks>Calls are sequential, including those of capabilities, except for <see cref="ForceStop"/> and where noted.</remarks>
internal interface IResource
{
    /// <summary>The interval between health checks, or null if the resource has no health check.</summary>
    TimeSpan? HealthCheckInterval { get; }

    /// <summary>The start timeout. If no health check has succeeded by then, the start has failed.</summary>
    TimeSpan StartTimeout { get; }

    /// <summary>Completes with a reason when the resource stops unexpectedly.</summary>
    Task<string> Ended { get; }

    /// <summary>The main process, which a restarted keeper needs to adopt the resource. Null if the run record is sufficient.</summary>
    ProcessKey? MainProcess { get; }

    /// <summary>
    /// Whether the node meets the prerequisites (link, interface, program), as far as that can be checked without a start. Thread-safe, and
    /// valid after the stop too.
    /// </summary>
    bool HasPrerequisites { get; }

    /// <summary>Starts the resource. It must refuse to start after <see cref="ForceStop"/> has been called.</summary>
    /// <exception cref="ResourceException">The resource cannot be started.</exception>
    Task StartAsync(CancellationToken cancellationToken);

    /// <summary>Adopts a resource that a previous keeper started. If it is no longer intact, <see cref="Ended"/> completes.</summary>
    void Adopt(ProcessKey? mainProcess);

    /// <summary>Runs one health check.</summary>
    Task<HealthCheckResult> CheckHealthAsync(CancellationToken cancellationToken);

    /// <summary>
    /// Stops the resource completely, also after a failed start. Anything still running after the timeout is killed. If it throws, it is
    /// called again.
    /// </summary>
    Task StopAsync(TimeSpan timeout);

    /// <summary>Forces the resource to stop because the lease has expired. Must not block.</summary>
    void ForceStop();
}

/// <summary>A resource that adds to another one. It has all capabilities of that resource without forwarding them.</summary>
internal interface IResourceWrapper : IResource
{
    IResource Inner { get; }
}

using Microsoft.AspNetCore.Routing;

namespace Membership.Daemon.Infrastructure;

/// <summary>
/// A module of the daemon, with its gRPC services, background loops and shutdown steps. The daemon lists its modules in the order in which
/// it calls <see cref="HandOverAsync"/>.
/// </summary>
internal interface IDaemonModule
{
    /// <summary>Registers the module's gRPC services.</summary>
    void MapServices(IEndpointRouteBuilder services)
    {
    }

    /// <summary>
    /// Starts the module's background loops, which run until cancelled or until the ring thread ends. The first loop that fails stops the
    /// daemon.
    /// </summary>
    IEnumerable<Task> Start(CancellationToken cancellationToken) => [];

    /// <summary>
    /// Hands what this node holds over to another node, or preserves it for the restarted daemon. Called at shutdown, while the node is
    /// still in the ring.
    /// </summary>
    /// <param name="isSigTerm">True for SIGTERM, which may be part of a restart. False if the node was asked to leave the cluster.</param>
    Task HandOverAsync(bool isSigTerm) => Task.CompletedTask;

    /// <summary>
    /// Completes when the module's streaming calls have ended and their clients have read the final message. Called after the node has left
    /// the ring.
    /// </summary>
    Task DrainCallsAsync() => Task.CompletedTask;

    /// <summary>The number of calls that <see cref="DrainCallsAsync"/> is still waiting for.</summary>
    int OpenCallCount => 0;
}

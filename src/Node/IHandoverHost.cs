using Membership.Links;

namespace Membership.Node;

/// <summary>The steps of a <see cref="ShutdownHandover"/> that are worth a log line.</summary>
public enum HandoverEvent
{
    /// <summary>A resource cannot survive the daemon, so the restart stops all resources.</summary>
    StoppingBeforeRestart,

    /// <summary>The restart waits until this node has fenced another.</summary>
    FencingFirst,

    /// <summary>The keeper has its restart lease.</summary>
    ResourcesKeptRunning,

    /// <summary>The keeper has a lease without an end for the resources on hold.</summary>
    HeldResourcesKeptRunning,

    /// <summary>The restart was not acknowledged, and leaves the resources to the grace.</summary>
    RestartingWithinGrace,

    /// <summary>The local resources have not stopped in time.</summary>
    ResourcesNotReleased,

    /// <summary>The other members need this node's vote until their resources have stopped.</summary>
    StayingForQuorum,

    /// <summary>The other members' resources have not stopped in time.</summary>
    LeavingDespiteResources,

    /// <summary>The node announces that it stops for good.</summary>
    Departing,

    /// <summary>The departure was not ordered in time, so the other members treat the node as failed.</summary>
    DepartureTimedOut,
}

/// <summary>The access of a <see cref="ShutdownHandover"/> to the keeper's files and to the log.</summary>
public interface IHandoverHost
{
    /// <summary>False once the keeper has failed to respond.</summary>
    bool IsKeeperResponding { get; }

    /// <summary>Lets the keeper run its resources without a daemon. Later renewals must be ignored.</summary>
    /// <param name="until">The end of the lease, or <see cref="Instant.Never"/>.</param>
    void WriteFinalLease(Instant until);

    /// <summary>Reports a step.</summary>
    void Report(HandoverEvent handoverEvent);
}

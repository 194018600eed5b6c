namespace Membership.Supervision;

/// <summary>The state of a run, in the order of its life.</summary>
public enum RunPhase
{
    /// <summary>The run is not in the state file yet, so the next keeper would not find what it starts.</summary>
    Saving,

    /// <summary>The start waits for earlier runs of the resource, for the restart delay, or for the end of a suspension.</summary>
    Waiting,

    /// <summary>The host finds out what the resource would occupy. If the cluster has accepted that, the run waits again.</summary>
    ResolvingClaims,

    /// <summary>The host looks for foreign processes on the disk. If its first look finds none, the run is saved again.</summary>
    AwaitingIdleDisk,

    /// <summary>The start action or the adoption is in progress.</summary>
    Starting,

    /// <summary>Health checks are repeated until the first succeeds.</summary>
    AwaitingHealth,

    Monitoring,

    /// <summary>The run has to end, and waits for the result of the action that it has cancelled.</summary>
    Cancelling,

    /// <summary>The resource has failed, and the daemon first stops the resources that use it.</summary>
    AwaitingStopCommand,

    /// <summary>The stop action is repeated until it succeeds.</summary>
    Stopping,

    /// <summary>The keeper ends its own work for the resource, and leaves the resource as it is.</summary>
    Releasing,

    /// <summary>The resource has failed and is gone. The host collects the details.</summary>
    Diagnosing,

    Ended,
}

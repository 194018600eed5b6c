namespace Membership.Failover;

/// <summary>The condition of a resource that a keeper holds and that is not running normally.</summary>
public enum Trouble : byte
{
    /// <summary>The keeper cannot determine whether the resource is running.</summary>
    Unknown = 1,

    /// <summary>The resource is being restarted outside the cluster, by its service manager or by hand.</summary>
    Starting = 2,

    /// <summary>The resource has failed and has not stopped completely yet.</summary>
    Stopping = 3,

    /// <summary>The resource does not stop and needs an operator.</summary>
    Stuck = 4,

    /// <summary>The resource is on hold and fails its health check. The keeper leaves it alone until the hold is released.</summary>
    CheckFailsOnHold = 5,

    /// <summary>The resource is on hold and is not running. The keeper keeps its grant until the hold is released.</summary>
    StoppedOnHold = 6,

    /// <summary>The start waits while a router outside the cluster serves the address. The grant stays, and the followers stop.</summary>
    Backup = 7,
}

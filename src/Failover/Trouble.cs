namespace Membership.Failover;

/// <summary>How a resource is that a keeper has, and that does not simply run.</summary>
public enum Trouble : byte
{
    /// <summary>Nobody can say whether it runs.</summary>
    Unknown = 1,

    /// <summary>Somebody else is starting it anew: its own manager, or a person by hand.</summary>
    Starting = 2,

    /// <summary>It has failed, and something of it is still there.</summary>
    Stopping = 3,

    /// <summary>It has to end and does not: somebody has to help.</summary>
    Stuck = 4,

    /// <summary>The resource is on hold and fails its health check. The keeper leaves it alone until the hold is released.</summary>
    CheckFailsOnHold = 5,

    /// <summary>The resource is on hold and is not running. The keeper keeps its grant until the hold is released.</summary>
    StoppedOnHold = 6,
}

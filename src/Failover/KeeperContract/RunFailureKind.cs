namespace Membership.KeeperContract;

/// <summary>Why a run ends although nobody has requested that. The values are replicated, so they are never renumbered.</summary>
public enum RunFailureKind : byte
{
    StateUnwritable = 1,
    ClaimsUnresolved = 2,
    StartFailed = 3,

    /// <summary>No health check succeeded within the start timeout.</summary>
    StartTimedOut = 4,
    Exited = 5,
    CheckFailed = 6,
    CheckUnanswered = 7,

    /// <summary>The program that performs the health check cannot be run.</summary>
    CannotCheck = 8,
    LeaseExpired = 9,
    GraceExpired = 10,
    InternalError = 11,

    /// <summary>Another host on the network has the address.</summary>
    AddressInUse = 12,

    /// <summary>The service behind a virtual IP fails its check. No keeper reports this kind; the resource table derives it.</summary>
    ServiceDown = 13,
}

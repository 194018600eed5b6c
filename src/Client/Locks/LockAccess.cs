using Membership.V1;

namespace Membership.Client;

/// <summary>The mode in which a client holds or requests a lock.</summary>
public enum LockAccess
{
    /// <summary>The daemon reported no mode.</summary>
    Unknown = LockMode.Unspecified,

    /// <summary>A placeholder without access.</summary>
    None = LockMode.Null,

    /// <summary>Reads while others may write.</summary>
    ConcurrentRead = LockMode.ConcurrentRead,

    /// <summary>Writes while others may write.</summary>
    ConcurrentWrite = LockMode.ConcurrentWrite,

    /// <summary>A shared lock: reads while no client writes.</summary>
    Reader = LockMode.ProtectedRead,

    /// <summary>The only writer, alongside <see cref="ConcurrentRead"/> holders.</summary>
    ProtectedWrite = LockMode.ProtectedWrite,

    /// <summary>Sole access, or one slot of a semaphore.</summary>
    Exclusive = LockMode.Exclusive,
}

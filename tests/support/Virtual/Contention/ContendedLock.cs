using Membership.Dlm;

namespace Membership.Virtual;

/// <summary>A lock that a simulated client holds or has requested.</summary>
internal sealed class ContendedLock(ContendingLockClient client, ulong request, string name, LockMode mode)
{
    public ContendingLockClient Client { get; } = client;

    public ulong RequestId { get; } = request;

    public string Name { get; } = name;

    /// <summary>The requested mode, or the mode that was last granted.</summary>
    public LockMode Mode { get; set; } = mode;

    public bool WaitsIfBusy { get; init; } = true;

    /// <summary>True if the client may cache the lock while it is unused and no other client wants it.</summary>
    public bool IsCacheable { get; init; }

    public ushort Slots { get; init; } = 1;

    public ulong FirstRequestOfJob { get; init; }

    /// <summary>True once the request has been granted.</summary>
    public bool IsGranted { get; set; }

    public ulong FencingToken { get; set; }

    /// <summary>
    /// The mode in which the client uses the lock, or null if the lock is not granted or the lease has not been valid since the grant.
    /// </summary>
    public LockMode? HeldMode { get; set; }

    /// <summary>True while a request to convert the lock to another mode is pending.</summary>
    public bool IsConverting { get; set; }

    /// <summary>True if the lock is cached: unused, but not released.</summary>
    public bool IsCached { get; set; }

    /// <summary>True if another client wants the lock.</summary>
    public bool IsWantedByOtherClient { get; set; }

    /// <summary>The lock value that came with the last grant, or null if the value is in doubt.</summary>
    public byte[]? ReceivedValue { get; set; }

    /// <summary>The lock value that the client has written for the next holder, or null if it has written none.</summary>
    public byte[]? WrittenValue { get; set; }

    /// <summary>True if the client holds the lock and its lease is valid on the client's clock.</summary>
    public bool IsInUse => HeldMode is not null && Client.IsLeaseValid;

    /// <summary>Creates the acquire operation for this lock.</summary>
    public LockOperation.Acquire ToAcquireOperation(uint session) =>
        new(session, RequestId, Name, Mode, WaitsIfBusy, IsCacheable, Slots, FirstRequestOfJob);

    public override string ToString() =>
        $"{Name} {Mode} (request "
        + $"{RequestId}){(HeldMode is { } held ? $", in use as {held}" : IsGranted ? ", granted" : ", waiting")}{(IsConverting ? ", converting" : "")}";
}

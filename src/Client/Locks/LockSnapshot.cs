using Membership.V1;

namespace Membership.Client;

/// <summary>The state of a lock, a semaphore or an election, as one daemon knew it at one moment.</summary>
/// <remarks>A snapshot can be outdated when it arrives. Only a <see cref="HeldLock"/> permits work under the lock.</remarks>
/// <param name="Name">The name of the lock.</param>
/// <param name="Holders">The clients that hold the lock.</param>
/// <param name="Waiters">The clients that wait for the lock, in queue order.</param>
public sealed record LockSnapshot(string Name, IReadOnlyList<LockParticipant> Holders, IReadOnlyList<LockParticipant> Waiters)
{
    /// <summary>False if this is only the last known state: the daemon is unreachable, has no quorum or is synchronizing.</summary>
    public bool IsCurrent { get; init; } = true;

    /// <summary>The value last stored with <see cref="HeldLock.Write"/>, possibly by an earlier holder.</summary>
    public ReadOnlyMemory<byte> Value { get; init; }

    /// <inheritdoc cref="HeldLock.IsValueInDoubt"/>
    public bool IsValueInDoubt { get; init; }

    /// <summary>The sole exclusive holder. Null if there is none, if its node is lost, or if <see cref="IsCurrent"/> is false.</summary>
    public LockParticipant? Leader =>
        IsCurrent ? Holders.FirstOrDefault(static holder => holder is { Access: LockAccess.Exclusive, Slots: 1, IsLost: false }) : null;

    /// <summary>Whether the holders and waiters of a semaphore have requested different slot counts.</summary>
    public bool HasSlotConflict => SlotCounts.Length > 1;

    internal int[] SlotCounts => [.. Holders.Concat(Waiters).Select(static each => each.Slots).Where(static slots => slots > 1).Distinct()];

    internal static LockSnapshot FromProto(string name, ListLocksResponse list) =>
        FromProto(list.Locks.FirstOrDefault(status => status.Name == name) ?? new LockStatus { Name = name }, list.Quorate);

    internal static LockSnapshot FromProto(LockStatus status, bool isCurrent) =>
        new(status.Name, [.. status.Holders.Select(LockParticipant.FromProto)], [.. status.Waiting.Select(LockParticipant.FromProto)])
        {
            IsCurrent = isCurrent,
            Value = status.Value.Memory,
            IsValueInDoubt = status.InDoubt,
        };
}

using System.Text.Json.Serialization;
using Membership.V1;

namespace Membership.Client;

/// <summary>A client that holds a lock or waits for it.</summary>
/// <param name="Node">The id of the node to which the client is connected. <see cref="ClusterSnapshot.Nodes"/> has the names.</param>
/// <param name="Session">The number of the client's lock session on that node.</param>
/// <param name="Access">The mode in which the client holds or requests the lock.</param>
public sealed record LockParticipant(uint Node, uint Session, LockAccess Access = LockAccess.Exclusive)
{
    /// <summary>The fencing token of the grant, or null for a waiter. Serialized as a JSON string, because it exceeds 2^53.</summary>
    [JsonNumberHandling(JsonNumberHandling.WriteAsString | JsonNumberHandling.AllowReadingFromString)]
    public ulong? FencingToken { get; init; }

    /// <summary>The slot count that the client requested for a semaphore, or 1 for a lock.</summary>
    public int Slots { get; init; } = 1;

    /// <summary>Whether the holder's node has left the cluster. The lock is released when the holder's lease has expired.</summary>
    public bool IsLost { get; init; }

    /// <summary>Whether the holder may only be caching the lock. See <see cref="MembershipClientOptions.KeepsLocks"/>.</summary>
    public bool MayBeCached { get; init; }

    /// <summary>Whether the client is the leader or a candidate of an election.</summary>
    public bool IsInElection { get; init; }

    /// <summary>The client's host, process and label. Null if they are unknown, as during a rolling upgrade.</summary>
    public ClientProcess? Process { get; init; }

    /// <summary>The lease that the client has chosen, or its restart lease. Null if it has the ordinary lease.</summary>
    public TimeSpan? Lease { get; init; }

    /// <summary>
    /// Whether the holder has no session at present and keeps the lock under <see cref="Lease"/>. <see cref="IsLost"/> is then true too.
    /// </summary>
    public bool IsReserved { get; init; }

    internal static LockParticipant FromProto(LockPlace entry) => new(entry.Node, entry.Session, (LockAccess)entry.Mode)
    {
        FencingToken = entry.Token == 0 ? null : entry.Token,
        Slots = (int)Math.Max(entry.Slots, 1),
        IsLost = entry.Lost,
        MayBeCached = entry.Keeps,
        IsInElection = entry.Election,
        Process = ClientProcess.FromProto(entry.Client),
        Lease = entry.LeaseMs == 0 ? null : TimeSpan.FromMilliseconds(entry.LeaseMs),
        IsReserved = entry.Reserved,
    };
}

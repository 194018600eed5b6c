using Membership.Links;
using Membership.Quorum;

namespace Membership.Replication;

/// <summary>Settings of the replicated tables of one node.</summary>
public sealed record ReplicationOptions
{
    /// <summary>This node's id.</summary>
    public required NodeId Self { get; init; }

    /// <summary>
    /// True if clients on other hosts use these tables' grants. Such a grant can outlive the node that issued it by one lease.
    /// </summary>
    public bool ServesRemoteClients { get; init; }

    /// <summary>The first message kind (first byte) used for these tables; see <see cref="QuorumServiceRanges"/>.</summary>
    public byte FirstMessageKind { get; init; } = QuorumServiceRanges.Resources;

    /// <summary>The highest protocol version that this node supports. It cannot read messages encoded for later versions.</summary>
    public uint SupportedProtocolVersion { get; init; } = ProtocolVersions.Newest;

    /// <summary>The approximate size in bytes of each chunk of a large table's snapshot.</summary>
    public int SnapshotChunkBytes { get; init; }

    /// <summary>The maximum number of local operations in flight.</summary>
    public int PendingOperationsMax { get; init; } = 65536;

    /// <summary>The maximum number of steps per era. It must be the same on all nodes.</summary>
    public ulong StepsPerEraMax { get; init; } = (1 << 22) - 1;

    /// <summary>
    /// Returns how long a node waits before confirming that other nodes' leases have expired: the lease duration plus a margin for clock
    /// drift.
    /// </summary>
    public static TimeSpan GetLeaseExpiryWait(TimeSpan lease) => lease + (lease / QuorumOptions.ClockDriftDivisor);

    /// <summary>
    /// Returns the lease duration for a ring that declares a silent node dead after <paramref name="linkDown"/>. The token stops for about
    /// that long after a failure, and a healthy node's lease must outlast the pause.
    /// </summary>
    public static TimeSpan LeaseDurationFor(TimeSpan linkDown)
    {
        var minimum = linkDown + TimeSpan.FromMilliseconds(100);
        var usual = linkDown * 1.5;
        return usual > minimum ? usual : minimum;
    }
}

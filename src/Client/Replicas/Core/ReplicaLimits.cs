namespace Membership.Client.Replicas;

/// <summary>The sizes and times of the replica protocol.</summary>
/// <remarks>
/// Waits are counted in rounds. A round is a tick whose heartbeat has come back through the group, so neither a pause of this process
/// nor a stalled ring counts against another replica.
/// </remarks>
internal static class ReplicaLimits
{
    public const int ReplicasMax = 16;
    public const int CommandBytesMax = 64 * 1024;

    /// <summary>Has room for the largest command, and stays off the large object heap.</summary>
    public const int BatchBytesMax = 72 * 1024;
    public const int UncommittedBytesMax = 256 * 1024;
    public const long QueuedBytesMax = 64 << 20;

    /// <summary>The largest message, which carries the uncommitted writes of all replicas.</summary>
    public const int MessageBytesMax = 5 << 20;
    public const int ChunkBytes = 60 * 1024;

    /// <summary>The chunks of one donor that may wait in its daemon's send queue, which locks share.</summary>
    public const int UndeliveredChunksMax = 8;
    public const int UnreadChunksMax = 64;
    public const int ChunksPerAcknowledgement = 16;

    /// <summary>The committed batches that each replica keeps for others to catch up.</summary>
    public const long HistoryBytes = 8 << 20;

    /// <summary>The writes that a newcomer and its donor keep during a transfer, in addition to the size of the transfer so far.</summary>
    public const long BacklogBytesMax = 64 << 20;
    public const int LateRounds = 8;
    public const int GraceRounds = 20;

    /// <summary>The wait for another replica's proposal, or for its <see cref="ReplicaMessage.Begin"/>.</summary>
    public const int TurnRounds = 2;
    public const int ReloadDelayRounds = 20;
    public const int IdleTransferRounds = 240;

    /// <summary>The time for which an older program may return, as after a restart of its daemon, before the format rises.</summary>
    public const int FormatRounds = 120;
    public const int TicksPerReading = 4;

    public static readonly TimeSpan Tick = TimeSpan.FromMilliseconds(250);

    /// <summary>The lease of a fresh read. All replicas of a cache must use the same value.</summary>
    public static readonly TimeSpan ReadLease = TimeSpan.FromMilliseconds(500);

    /// <summary>Outlasts a read lease on a clock that is up to 20 % slower.</summary>
    public static readonly TimeSpan LeaseWait = ReadLease * 1.2;
}

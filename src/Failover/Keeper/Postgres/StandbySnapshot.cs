namespace Membership.Keeper.Postgres;

/// <summary>One reading of a standby.</summary>
/// <param name="IsStreaming">The standby has received a message over its current connection.</param>
/// <param name="IsWaitingForWal">The replay waits between two attempts to find more WAL.</param>
/// <param name="Received">The end of the WAL that the server has confirmed or replayed since it started.</param>
/// <param name="IsHeldUp">The replay waits for a client's query.</param>
internal sealed record StandbySnapshot(bool IsStreaming, bool IsWaitingForWal, ulong Replayed, ulong Received, bool IsPaused, bool IsHeldUp)
{
    /// <summary>Returns no rows on a primary. It uses functions, because their views wait for locks on the shared catalogs.</summary>
    /// <remarks>A receiver is "streaming" even before its request is refused. Its two times are equal until a message arrives.</remarks>
    public const string Query = """
        select 'standby',
          exists (select from pg_stat_wal_receiver where status = 'streaming' and last_msg_send_time <> last_msg_receipt_time),
          exists (select from pg_stat_get_activity(null) where backend_type = 'startup' and wait_event = 'RecoveryRetrieveRetryInterval'),
          exists (select from pg_stat_wal_receiver), pg_last_wal_replay_lsn() - '0/0', pg_last_wal_receive_lsn() - '0/0',
          pg_is_wal_replay_paused(),
          exists (select from pg_stat_get_activity(null) where backend_type = 'startup'
            and (wait_event_type in ('Lock', 'BufferPin') or starts_with(wait_event, 'RecoveryConflict')))
        where pg_is_in_recovery()
        """;

    /// <summary>More WAL may still arrive.</summary>
    public bool HasReceiver { get; init; }

    /// <summary>The server has asked a primary for WAL, so it has read all that it had when it started.</summary>
    public bool HasRequestedWal { get; init; }

    /// <summary>Returns null if the rows are those of a primary.</summary>
    public static StandbySnapshot? Parse(string[][] rows)
    {
        if (Array.Find(rows, static row => row is ["standby", ..])
            is not [_, var streams, var waits, var hasReceiver, var replayed, var received, var isPaused, var isHeldUp])
            return null;
        var end = LogPositions.Parse(replayed);
        return new(streams == "t", waits == "t", end, Math.Max(end, LogPositions.Parse(received)), isPaused == "t", isHeldUp == "t")
        {
            HasReceiver = hasReceiver == "t",
            HasRequestedWal = received.Length > 0,
        };
    }
}

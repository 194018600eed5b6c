namespace Membership.Keeper.Postgres;

/// <summary>One reading of a standby.</summary>
/// <param name="IsStreaming">The standby has received WAL over its current connection, or has all that its primary had.</param>
/// <param name="HasReplayedAll">The standby has no WAL left to replay, and is waiting for a source.</param>
/// <param name="Received">The end of the WAL that is known to be on its disk.</param>
/// <param name="IsHeldUp">The replay waits for a client's query.</param>
internal sealed record StandbySnapshot(bool IsStreaming, bool HasReplayedAll, ulong Replayed, ulong Received, bool IsPaused, bool IsHeldUp)
{
    /// <summary>Returns no rows on a primary. A receiver says "streaming" also for a moment before its request is refused.</summary>
    public const string Query = """
        select 'standby',
          exists (select from pg_stat_wal_receiver where status = 'streaming' and latest_end_lsn is not null
            and latest_end_time >= (select backend_start from pg_stat_activity where backend_type = 'walreceiver')),
          exists (select from pg_stat_activity where backend_type = 'startup' and wait_event = 'RecoveryRetrieveRetryInterval'),
          pg_last_wal_replay_lsn() - '0/0', greatest(pg_last_wal_replay_lsn(), pg_last_wal_receive_lsn()) - '0/0',
          pg_is_wal_replay_paused(),
          exists (select from pg_stat_activity where backend_type = 'startup'
            and (wait_event_type in ('Lock', 'BufferPin') or starts_with(wait_event, 'RecoveryConflict')))
        where pg_is_in_recovery()
        """;

    /// <summary>Returns null if the rows are those of a primary.</summary>
    public static StandbySnapshot? Parse(string[][] rows) => Array.Find(rows, static row => row is ["standby", _, _, _, _, _, _]) is { } row
        ? new(row[1] == "t", row[2] == "t", LogPositions.Parse(row[3]), LogPositions.Parse(row[4]), row[5] == "t", row[6] == "t")
        : null;
}

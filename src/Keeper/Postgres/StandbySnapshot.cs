namespace Membership.Keeper.Postgres;

/// <summary>One reading of a standby.</summary>
/// <param name="IsStreaming">The standby has received WAL over its current connection, or has all that its primary had.</param>
/// <param name="HasReplayedAll">The standby has no WAL left to replay, and is waiting for a source.</param>
internal sealed record StandbySnapshot(bool IsStreaming, bool HasReplayedAll, ulong Replayed)
{
    /// <summary>Returns no rows on a primary. A receiver says "streaming" also for a moment before its request is refused.</summary>
    public const string Query = """
        select 'standby',
          exists (select from pg_stat_wal_receiver where status = 'streaming' and latest_end_lsn is not null
            and latest_end_time >= (select backend_start from pg_stat_activity where backend_type = 'walreceiver')),
          exists (select from pg_stat_activity where backend_type = 'startup' and wait_event = 'RecoveryRetrieveRetryInterval'),
          pg_last_wal_replay_lsn() - '0/0'
        where pg_is_in_recovery()
        """;

    /// <summary>Returns null if the rows are those of a primary.</summary>
    public static StandbySnapshot? Parse(string[][] rows) => Array.Find(rows, static row => row is ["standby", _, _, _]) is { } row
        ? new StandbySnapshot(row[1] == "t", row[2] == "t", SenderSnapshot.ParsePosition(row[3]))
        : null;
}

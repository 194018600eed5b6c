using Membership.KeeperContract;

namespace Membership.Keeper.Postgres;

/// <summary>One reading of a primary and its WAL senders.</summary>
/// <param name="Flushed">The end of the primary's flushed WAL.</param>
/// <param name="Secondaries">The end of the flushed WAL of each streaming secondary.</param>
internal sealed record SenderSnapshot(ulong Flushed, Dictionary<CopyReference, ulong> Secondaries)
{
    /// <summary>Returns no rows on a standby. It uses functions, because their views wait for locks on the shared catalogs.</summary>
    public const string Query = $"""
        select * from (
          select 'waiting', application_name, 0, '' from pg_stat_get_activity(null)
            where wait_event = 'SyncRep' and starts_with(application_name, '{ReplicationNames.Prefix}')
          union all select 'primary', current_setting('synchronous_standby_names'),
            case when pg_is_in_recovery() then 0 else pg_current_wal_flush_lsn() - '0/0' end, ''
          union all select 'segment', case when not pg_is_in_recovery() then pg_walfile_name(pg_current_wal_lsn()) end, 0, ''
          union all select case when flag.size is null then 'retried' else 'unarchived' end, last_failed_wal, 0, ''
            from pg_stat_archiver, pg_stat_file('pg_wal/archive_status/' || last_failed_wal || '.ready', true) flag
            where failed_count >= case when flag.size is null then 1 else 3 end and current_setting('archive_mode') <> 'off'
          union all select 'sender', application_name, case when sender.state = 'streaming' then flush_lsn - '0/0' end,
              concat(slot_name, ' ', host(client_addr), ' ', replay_lsn - '0/0', ' ', pid)
            from pg_stat_get_wal_senders() sender join pg_stat_get_activity(null) using (pid)
              left join pg_get_replication_slots() on active_pid = pid
            where sender.state in ('catchup', 'streaming') and flush_lsn is not null
        ) facts where not pg_is_in_recovery()
        """;

    public uint Timeline { get; init; }

    /// <summary>The segment for which <c>archive_command</c> keeps failing, or null.</summary>
    public string? Unarchived { get; init; }

    /// <summary>The last segment for which <c>archive_command</c> has failed, if it has succeeded since, or null.</summary>
    public string? Retried { get; init; }

    /// <summary>The end of the replayed WAL of each secondary, by its node.</summary>
    public Dictionary<uint, ulong> Replayed { get; } = [];

    /// <summary>The process ids of the senders of the streaming secondaries.</summary>
    public List<int> Senders { get; } = [];

    /// <summary>The value of <c>synchronous_standby_names</c> that is in effect.</summary>
    public string StandbyNames { get; init; } = "";

    /// <summary>The application names of the keeper's own sessions that wait for secondaries.</summary>
    public HashSet<string> WaitingSessions { get; init; } = [];

    /// <summary>The addresses of the standbys that use a copy's name, but not its slot or its node's address.</summary>
    public Dictionary<CopyReference, string> Impostors { get; init; } = [];

    /// <summary>Returns null if the rows are those of a standby.</summary>
    /// <param name="peers">The other nodes that have a copy. The address of a node that is not listed is not checked.</param>
    public static SenderSnapshot? Parse(string[][] rows, IReadOnlyList<ClusterNodeState> peers)
    {
        if (Array.Find(rows, static row => row is ["primary", _, _, _]) is not { } primary) return null;
        var snapshot = new SenderSnapshot(LogPositions.Parse(primary[2]), [])
        {
            StandbyNames = primary[1],
            Unarchived = Array.Find(rows, static row => row is ["unarchived", _, _, _])?[1],
            Retried = Array.Find(rows, static row => row is ["retried", _, _, _])?[1],
            Timeline = LogPositions.GetTimeline(Array.Find(rows, static row => row is ["segment", _, _, _])?[1] ?? ""),
            WaitingSessions = [.. rows.Where(static row => row is ["waiting", _, _, _]).Select(static row => row[1])],
        };
        foreach (var row in rows.Where(static row => row is ["sender", _, _, _]))
        {
            if (ReplicationNames.Parse(row[1]) is not { } copy || row[3].Split(' ') is not [var slot, var address, .. var rest]) continue;
            var addresses = peers.FirstOrDefault(peer => peer.Id == copy.Node)?.Addresses;
            var isElsewhere = addresses is [_, ..] && addresses.All(each => each.Split('%')[0] != address);
            if (isElsewhere || slot != ReplicationNames.GetSlot(copy.Node))
            {
                snapshot.Impostors[copy] = address;
                continue;
            }

            if (row[2].Length > 0) snapshot.Secondaries[copy] = LogPositions.Parse(row[2]);
            if (row[2].Length > 0 && rest is [_, var process]) snapshot.Senders.Add((int)LogPositions.Parse(process));
            if (rest is [[_, ..] replayed, ..]) snapshot.Replayed[copy.Node] = LogPositions.Parse(replayed);
        }

        return snapshot;
    }
}

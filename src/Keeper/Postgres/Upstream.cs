using System.Globalization;
using Membership.Keeper.Fencing;

namespace Membership.Keeper.Postgres;

/// <summary>The WAL that a primary has.</summary>
/// <param name="Oldest">The position from which it can send WAL.</param>
internal sealed record UpstreamLog(uint Timeline, ulong Flushed, ulong Oldest, ulong SegmentBytes);

/// <summary>The primary, as a copy on another node sees it through the replication role.</summary>
internal sealed class Upstream(PostgresSettings settings, IReadOnlyList<string> addresses, PostgresPrograms programs, TimeProvider time)
{
    private static readonly TimeSpan QueryTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(200);

    public IReadOnlyList<string> Addresses => addresses;

    /// <summary>The libpq environment variables that select the primary.</summary>
    public Dictionary<string, string> Connection => field ??= new()
    {
        ["PGHOST"] = string.Join(',', addresses),
        ["PGPORT"] = settings.Port.ToString(CultureInfo.InvariantCulture),
        ["PGUSER"] = settings.ReplicationUser,
        ["PGPASSWORD"] = SecretFile.Read(settings.SecretFile),
        ["PGCONNECT_TIMEOUT"] = "3",
        ["PGAPPNAME"] = "membership-keeper",
    };

    /// <summary>Waits until the primary has this copy's slot and a checkpoint on its timeline.</summary>
    /// <exception cref="ResourceException">The primary cannot be reached.</exception>
    public async Task<UpstreamLog> ReadLogAsync(CancellationToken cancellationToken)
    {
        var query = $$"""
            select pg_walfile_name(pg_current_wal_lsn()), timeline_id, pg_current_wal_flush_lsn() - '0/0',
              (select name from pg_ls_dir('pg_wal', true, false) name where name ~ '^[0-9A-F]{24}$'
                order by substr(name, 9) collate "C" limit 1),
              pg_size_bytes(current_setting('wal_segment_size'))
            from pg_control_checkpoint()
            where exists (select from pg_replication_slots where slot_name = '{{ReplicationNames.GetSlot(settings.NodeId)}}')
            """;
        while (true)
        {
            if (await QueryAsync(query, cancellationToken) is [[var current, var checkpointed, var flushed, var oldest, var size]]
                && LogPositions.GetTimeline(current) is var timeline && timeline == LogPositions.Parse(checkpointed))
            {
                var bytes = LogPositions.Parse(size);
                return new UpstreamLog(timeline, LogPositions.Parse(flushed), LogPositions.GetStart(oldest, bytes), bytes);
            }

            await Task.Delay(PollInterval, time, cancellationToken);
        }
    }

    /// <summary>Returns the position at which the primary's history leaves a timeline, or null if it never was on it.</summary>
    public async Task<ulong?> FindForkAsync(UpstreamLog log, uint timeline, CancellationToken cancellationToken)
    {
        var query = string.Create(
            CultureInfo.InvariantCulture,
            $"select encode(pg_read_binary_file('pg_wal/{log.Timeline:X8}.history', 0, 1000000, true), 'escape')");
        var lines = (await QueryAsync(query, cancellationToken)).Select(static row => row[0].Split('\t'));
        return lines.FirstOrDefault(line => line.Length > 1 && LogPositions.Parse(line[0]) == timeline) is { } found
            ? LogPositions.ParseLsn(found[1])
            : null;
    }

    /// <summary>Returns the locations of the tablespaces outside the data directory, by their ids.</summary>
    public async Task<Dictionary<string, string>> ListTablespacesAsync(CancellationToken cancellationToken) =>
        (await QueryAsync("select oid, pg_tablespace_location(oid) from pg_tablespace", cancellationToken))
        .Where(static row => row is [_, ['/', ..], ..]).ToDictionary(static row => row[0], static row => string.Join('|', row[1..]));

    public async Task<IEnumerable<string>> ListSlotsAsync(CancellationToken cancellationToken) =>
        (await QueryAsync("select slot_name from pg_replication_slots", cancellationToken)).Select(static row => row[0]);

    private async Task<string[][]> QueryAsync(string query, CancellationToken cancellationToken)
    {
        try
        {
            return await programs.QueryAsync(Connection, [query], QueryTimeout, cancellationToken);
        }
        catch (ResourceException e)
        {
            throw new ResourceException($"cannot connect to the primary: {e.Message}");
        }
    }
}

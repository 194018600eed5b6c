using System.Globalization;
using Membership.Keeper.Fencing;

namespace Membership.Keeper.Postgres;

/// <summary>The WAL that a primary has.</summary>
internal sealed record UpstreamLog(uint Timeline, ulong Flushed, ulong SegmentBytes);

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
        var query = $"""
            select pg_walfile_name(pg_current_wal_lsn()), timeline_id, pg_current_wal_flush_lsn() - '0/0',
              pg_size_bytes(current_setting('wal_segment_size'))
            from pg_control_checkpoint()
            where exists (select from pg_replication_slots where slot_name = '{ReplicationNames.GetSlot(settings.NodeId)}')
            """;
        while (true)
        {
            if (await QueryAsync(query, cancellationToken) is [[var current, var checkpointed, var flushed, var size]]
                && LogPositions.GetTimeline(current) is var timeline && timeline == LogPositions.Parse(checkpointed))
                return new UpstreamLog(timeline, LogPositions.Parse(flushed), LogPositions.Parse(size));
            await Task.Delay(PollInterval, time, cancellationToken);
        }
    }

    /// <summary>Returns the position at which the primary's history leaves a timeline, or null if it never was on it.</summary>
    public async Task<ulong?> FindForkAsync(UpstreamLog log, uint timeline, CancellationToken cancellationToken) =>
        (await ReadForksAsync(log, cancellationToken)).Where(each => each.Timeline == timeline)
        .Select(static each => (ulong?)each.End).FirstOrDefault();

    /// <summary>Returns true if the primary has removed the segment with a position. It may still have older ones.</summary>
    public async Task<bool> HasRemovedAsync(UpstreamLog log, ulong position, CancellationToken cancellationToken)
    {
        if (position >= log.Flushed) return false;

        // The segment in which a timeline ends belongs to the next one.
        var timeline = (await ReadForksAsync(log, cancellationToken))
            .Where(each => each.End / log.SegmentBytes > position / log.SegmentBytes)
            .Select(static each => each.Timeline).FirstOrDefault(log.Timeline);
        var name = LogPositions.GetSegment(timeline, position, log.SegmentBytes);
        return await QueryAsync($"select (pg_stat_file('pg_wal/{name}', true)).size is null", cancellationToken) is [["t"]];
    }

    /// <summary>Returns the locations of the tablespaces outside the data directory, by their ids.</summary>
    public async Task<Dictionary<string, string>> ListTablespacesAsync(CancellationToken cancellationToken) =>
        (await QueryAsync("select oid, pg_tablespace_location(oid) from pg_tablespace", cancellationToken))
        .Where(static row => row is [_, ['/', ..], ..]).ToDictionary(static row => row[0], static row => string.Join('|', row[1..]));

    public async Task<IEnumerable<string>> ListSlotsAsync(CancellationToken cancellationToken) =>
        (await QueryAsync("select slot_name from pg_replication_slots", cancellationToken)).Select(static row => row[0]);

    /// <summary>Returns the earlier timelines of the primary, oldest first.</summary>
    private async Task<IEnumerable<(uint Timeline, ulong End)>> ReadForksAsync(UpstreamLog log, CancellationToken cancellationToken)
    {
        var query = $"select encode(pg_read_binary_file('pg_wal/{LogPositions.GetHistoryFile(log.Timeline)}', 0, 1000000, true), 'escape')";
        return (await QueryAsync(query, cancellationToken)).Select(static row => row[0].Split('\t')).Where(static line => line.Length > 1)
            .Select(static line => ((uint)LogPositions.Parse(line[0]), LogPositions.ParseLsn(line[1])));
    }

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

using System.Globalization;
using Membership.Keeper.Fencing;

namespace Membership.Keeper.Postgres;

/// <summary>The primary, as a copy on another node sees it. It is asked over replication connections, which no client can use up.</summary>
internal sealed class Upstream(PostgresSettings settings, IReadOnlyList<string> addresses, PostgresPrograms programs, TimeProvider time)
{
    private const string Commands = "replication=true", Sql = "replication=database", Ordinary = "postgres";

    private static readonly TimeSpan QueryTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(200);

    /// <summary>How long commits wait for a rewind that gets no connection. Those commits may never release theirs.</summary>
    private static readonly TimeSpan SessionWait = TimeSpan.FromSeconds(30);

    public IReadOnlyList<string> Addresses => addresses;

    /// <summary>The primary's WAL, up to what it had flushed when it was last asked.</summary>
    public WalHistory History { get; private set; } = new(0, []);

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

    /// <param name="ownTimeline">A copy on the primary's timeline can stream even if the primary has lost its history file.</param>
    /// <exception cref="ResourceException">The primary cannot be reached.</exception>
    public static async Task<Upstream> ConnectAsync(
        PostgresSettings settings, IReadOnlyList<string> addresses, PostgresPrograms programs, uint ownTimeline, TimeProvider time,
        CancellationToken cancellationToken)
    {
        var upstream = new Upstream(settings, addresses, programs, time);
        var (database, timeline, end) = await upstream.IdentifyAsync(cancellationToken);
        string[][] lines = [];
        try
        {
            if (timeline > 1) lines = await upstream.QueryAsync(Commands, [$"TIMELINE_HISTORY {timeline}"], cancellationToken);
        }
        catch (ResourceException) when (timeline == ownTimeline)
        {
            // Without the file, the timelines are compared by their numbers.
            if (!await upstream.LacksAsync(LogPositions.GetHistoryFile(timeline), cancellationToken)) throw;
        }

        upstream.History = WalHistory.Parse(database, lines.Select(static (row, index) => row[index == 0 ? 1 : 0]), timeline, end);
        return upstream;
    }

    /// <summary>Reads the end of the WAL again.</summary>
    public async Task RefreshAsync(CancellationToken cancellationToken) =>
        History = await IdentifyAsync(cancellationToken) is var (_, timeline, end) && timeline == History.Last.Id
            ? History.EndingAt(end)
            : throw new ResourceException("the primary has been promoted again");

    /// <summary>Waits until the primary has this copy's slot, and the checkpoint on its timeline that a rewind needs.</summary>
    public async Task WaitUntilOpenAsync(CancellationToken cancellationToken)
    {
        var query = $"""
            select timeline_id from pg_control_checkpoint()
            where exists (select from pg_replication_slots where slot_name = '{ReplicationNames.GetSlot(settings.NodeId)}')
            """;
        while (await QueryAsync(Sql, [query], cancellationToken) is not [[var timeline]] || LogPositions.Parse(timeline) < History.Last.Id)
            await Task.Delay(PollInterval, time, cancellationToken);
        await RefreshAsync(cancellationToken);
    }

    /// <summary>Returns true if the primary admits an ordinary session, and false if it does not while its commits wait.</summary>
    /// <remarks>Superusers can use up the reserved connections too, and PostgreSQL 14 and 15 reserve none.</remarks>
    /// <exception cref="ResourceException">It admits none now, but serves without this copy.</exception>
    public async Task<bool> WaitForSessionAsync(bool isAsync, Action<string> report, CancellationToken cancellationToken)
    {
        for (var began = time.GetTimestamp(); time.GetElapsedTime(began) < SessionWait;)
        {
            try
            {
                await QueryAsync(Ordinary, ["select"], cancellationToken);
                return true;
            }
            catch (ResourceException e)
            {
                var wait = $"its rewind needs one of the primary's max_connections: {e.Message}";
                if (isAsync || await QueryAsync(Commands, ["SHOW synchronous_standby_names"], cancellationToken) is not [[var names]]
                    || !names.Contains(ReplicationNames.Nobody, StringComparison.Ordinal))
                    throw new ResourceException(wait);
                report(wait);
                await Task.Delay(PollInterval, time, cancellationToken);
            }
        }

        return false;
    }

    /// <summary>Returns true if the primary has removed the segment with a position. It may still have older ones.</summary>
    public async Task<bool> HasRemovedAsync(ulong position, ulong segmentBytes, CancellationToken cancellationToken) =>
        position < History.Last.End && await LacksAsync(History.GetSegment(position, segmentBytes), cancellationToken);

    /// <summary>Returns whether the primary has these bytes in its WAL, or null if it has removed their segment.</summary>
    public async Task<bool?> HasSameWalAsync(WalDigest own, ulong segmentBytes, CancellationToken cancellationToken)
    {
        var range = $"'pg_wal/{History.GetSegment(own.Start, segmentBytes)}', {own.Start % segmentBytes}, {own.Length}";
        var query = $"select sha256(pg_read_binary_file({range}, true)) = decode('{own.Sha256}', 'hex')";
        return await QueryAsync(Sql, [query], cancellationToken) is [[var isSame]] ? isSame == "t" : null;
    }

    /// <summary>Returns the locations of the tablespaces outside the data directory, by their ids.</summary>
    public async Task<Dictionary<string, string>> ListTablespacesAsync(CancellationToken cancellationToken) =>
        (await QueryAsync(Sql, ["select oid, pg_tablespace_location(oid) from pg_tablespace"], cancellationToken))
        .Where(static row => row is [_, ['/', ..], ..]).ToDictionary(static row => row[0], static row => string.Join('|', row[1..]));

    public async Task<IEnumerable<string>> ListSlotsAsync(CancellationToken cancellationToken) =>
        (await QueryAsync(Sql, ["select slot_name from pg_replication_slots"], cancellationToken)).Select(static row => row[0]);

    private async Task<bool> LacksAsync(string walFile, CancellationToken cancellationToken) =>
        await QueryAsync(Sql, [$"select (pg_stat_file('pg_wal/{walFile}', true)).size is null"], cancellationToken) is [["t"]];

    private async Task<(ulong Database, uint Timeline, ulong End)> IdentifyAsync(CancellationToken cancellationToken) =>
        await QueryAsync(Commands, ["SHOW in_hot_standby", "IDENTIFY_SYSTEM"], cancellationToken)
            is [["off"], [var database, var timeline, var end, ..]]
            ? (LogPositions.Parse(database), (uint)LogPositions.Parse(timeline), LogPositions.ParseLsn(end))
            : throw new ResourceException("the primary has become a standby");

    private async Task<string[][]> QueryAsync(string target, string[] statements, CancellationToken cancellationToken)
    {
        try
        {
            return await programs.QueryAsync(Connection, statements, QueryTimeout, cancellationToken, target);
        }
        catch (ResourceException e)
        {
            throw new ResourceException($"cannot connect to the primary: {e.Message}");
        }
    }
}

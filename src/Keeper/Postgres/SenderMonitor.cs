using System.Globalization;
using Membership.KeeperContract;

namespace Membership.Keeper.Postgres;

/// <summary>One reading of a primary's WAL senders.</summary>
/// <param name="Flushed">The end of the primary's flushed WAL.</param>
/// <param name="Secondaries">The end of the flushed WAL of each streaming secondary.</param>
/// <param name="WaitingSessions">The application names of the keeper's own sessions that wait for secondaries.</param>
internal sealed record SenderSnapshot(
    ulong Flushed, Dictionary<CopyReference, ulong> Secondaries, HashSet<string> WaitingSessions, bool HasLostSlot)
{
    /// <summary>Returns no rows on a standby.</summary>
    public const string Query = $"""
        select * from (
          select 'waiting', application_name, 0 from pg_stat_activity
            where wait_event = 'SyncRep' and starts_with(application_name, '{ReplicationNames.Prefix}')
          union all select 'primary', '', case when pg_is_in_recovery() then 0 else pg_current_wal_flush_lsn() - '0/0' end
          union all select 'sender', application_name, flush_lsn - '0/0' from pg_stat_replication
            where state = 'streaming' and flush_lsn is not null
          union all select 'lost', '', 0 from pg_replication_slots
            where wal_status = 'lost' and starts_with(slot_name, '{ReplicationNames.Prefix}')
        ) facts where not pg_is_in_recovery()
        """;

    /// <summary>Returns null if the rows are those of a standby.</summary>
    public static SenderSnapshot? Parse(string[][] rows)
    {
        if (Array.Find(rows, static row => row is ["primary", _, _]) is not { } primary) return null;
        Dictionary<CopyReference, ulong> secondaries = [];
        foreach (var row in rows.Where(static row => row is ["sender", _, _]))
        {
            if (ReplicationNames.Parse(row[1]) is { } copy) secondaries[copy] = ParsePosition(row[2]);
        }

        return new SenderSnapshot(
            ParsePosition(primary[2]), secondaries, [.. rows.Where(static row => row is ["waiting", _, _]).Select(static row => row[1])],
            rows.Any(static row => row is ["lost", _, _]));
    }

    public static ulong ParsePosition(string text) => ulong.TryParse(text, CultureInfo.InvariantCulture, out var position) ? position : 0;
}

/// <summary>Judges from successive readings which secondaries keep up with the primary.</summary>
/// <param name="maxStall">A secondary that has not flushed a position within this time holds commits up.</param>
internal sealed class SenderMonitor(TimeSpan maxStall, TimeProvider time)
{
    /// <summary>A secondary that has stalled is not waited for again at once, or it would stall commits over and over.</summary>
    private const int StallsPerPenalty = 4;

    private readonly Dictionary<CopyReference, (ulong Position, long Since)> _awaited = [];
    private readonly Dictionary<uint, long> _stalledAt = [];

    /// <summary>Records that a secondary has held commits up.</summary>
    public void Penalize(uint node) => _stalledAt[node] = time.GetTimestamp();

    /// <summary>Returns the secondaries that stream and do not stall.</summary>
    /// <param name="waitSet">The secondaries for which commits wait. They have every acknowledged write, so their lag is 0.</param>
    public List<CopyConnection> Judge(SenderSnapshot snapshot, IReadOnlyList<CopyReference> waitSet)
    {
        foreach (var gone in _awaited.Keys.Except(snapshot.Secondaries.Keys).ToList()) _awaited.Remove(gone);
        List<CopyConnection> connected = [];
        foreach (var (copy, flushed) in snapshot.Secondaries.OrderBy(static pair => (pair.Key.Node, pair.Key.Identity)))
        {
            var isKnown = _awaited.TryGetValue(copy, out var awaited);
            var hasKeptUp = flushed >= snapshot.Flushed
                || (isKnown && flushed >= awaited.Position && time.GetElapsedTime(awaited.Since) < maxStall);
            if (!isKnown || flushed >= awaited.Position) _awaited[copy] = awaited = (snapshot.Flushed, time.GetTimestamp());
            var isWaitedFor = waitSet.Contains(copy);
            if (isWaitedFor && time.GetElapsedTime(awaited.Since) >= maxStall)
            {
                Penalize(copy.Node);
                continue;
            }

            var isPenalized = _stalledAt.TryGetValue(copy.Node, out var at) && time.GetElapsedTime(at) < maxStall * StallsPerPenalty;
            var lag = isWaitedFor || flushed >= snapshot.Flushed ? 0 : snapshot.Flushed - flushed;
            connected.Add(new CopyConnection(copy.Node, copy.Identity, (hasKeptUp || isWaitedFor) && !isPenalized, lag));
        }

        return connected;
    }
}

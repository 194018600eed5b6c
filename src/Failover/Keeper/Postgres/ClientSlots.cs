using Membership.KeeperContract;

namespace Membership.Keeper.Postgres;

/// <summary>The replication slots of clients. From PostgreSQL 17, those with the option <c>failover</c> follow the primary.</summary>
internal static class ClientSlots
{
    public const int FirstSynchronizingVersion = 17;

    /// <summary>Every member keeps the list, so it is bounded. Older servers lack the columns that are read as JSON.</summary>
    public const string Query = $"""
        select 'slot', slot_name, follows from pg_get_replication_slots() slot, lateral (
          select case when pg_is_in_recovery() then to_jsonb(slot) ->> 'synced' = 'true'
            else to_jsonb(slot) ->> 'failover' = 'true' and current_setting('sync_replication_slots', true) = 'on' end is true follows) kind
        where not temporary and restart_lsn is not null and not starts_with(slot_name, '{ReplicationNames.Prefix}')
          and (follows or not active or not pg_is_in_recovery()) and to_jsonb(slot) ->> 'invalidation_reason' is null
        order by follows desc, slot_name limit 32
        """;

    public static List<CopySlot> Parse(string[][] rows) =>
        [.. rows.Where(static row => row is ["slot", _, _]).Select(static row => new CopySlot(row[1], row[2] == "t"))];

    /// <summary>Drops the slots of a former primary that its successor has taken over, because it copies them by those names.</summary>
    /// <returns>False if that was not possible. The status reports the slots that stay behind.</returns>
    public static async Task<bool> TryDropSupersededAsync(
        DataDirectory data, PostgresServer server, Upstream upstream, Action<string> log, CancellationToken cancellationToken)
    {
        const string ListOwn = "select slot_name from pg_get_replication_slots() where failover and not active and not synced";
        if (data.MajorVersion < FirstSynchronizingVersion) return true;
        if (!server.IsReady) return false;
        try
        {
            if (await server.Connection.QueryAsync([ListOwn], cancellationToken) is not [_, ..] own) return true;
            foreach (var name in own.Select(static row => row[0]).Intersect(await upstream.ListSlotsAsync(cancellationToken)))
            {
                await server.Connection.QueryAsync([$"select pg_drop_replication_slot('{name}')"], cancellationToken);
                log($"dropped the logical slot {name} from its time as the primary; the new primary's takes its place");
            }

            return true;
        }
        catch (ResourceException e)
        {
            log($"cannot drop the logical slots from its time as the primary: {e.Message}");
            return false;
        }
    }
}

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

    /// <summary>Records the slots that the primary lacks, before a rewind or a full copy removes them.</summary>
    public static async Task RecordLossAsync(PostgresParts parts, Upstream upstream, CancellationToken cancellationToken)
    {
        var own = parts.Files.List(parts.Data.GetPath("pg_replslot"))
            .Where(static name => !name.StartsWith(ReplicationNames.Prefix, StringComparison.Ordinal)).ToList();
        if (own.Count > 0 && own.Except(await upstream.ListSlotsAsync(cancellationToken)).ToList() is [_, ..] lost)
            parts.KeptWal.KeepSlotNames(lost);
    }

    /// <summary>Drops the slots of a former primary that its successor has taken over, because it copies them by those names.</summary>
    public static async Task DropSupersededAsync(PostgresParts parts, Upstream upstream, CancellationToken cancellationToken)
    {
        if (parts.Data.MajorVersion < FirstSynchronizingVersion) return;
        var taken = await upstream.ListSlotsAsync(cancellationToken);
        const string ListOwn = "select slot_name from pg_get_replication_slots() where failover and not active and not synced";
        var own = await parts.Server.Connection.QueryAsync([ListOwn], cancellationToken);
        foreach (var name in own.Select(static row => row[0]).Intersect(taken))
        {
            await parts.Server.Connection.QueryAsync([$"select pg_drop_replication_slot('{name}')"], cancellationToken);
            parts.Run.Log($"dropped the logical slot {name} from its time as the primary; the new primary's takes its place");
        }
    }
}

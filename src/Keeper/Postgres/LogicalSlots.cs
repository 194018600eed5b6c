using Membership.KeeperContract;

namespace Membership.Keeper.Postgres;

/// <summary>Makes the logical slots that have the option <c>failover</c> follow the primary, which needs PostgreSQL 17.</summary>
internal sealed class LogicalSlots(DataDirectory data, PostgresServer server, ManagedSettings managed, Action<string> log)
{
    private const int FirstVersion = 17;

    /// <summary>A former primary's own slots have the names under which it must copy the new primary's.</summary>
    private const string DropOwnSlots = """
        select slot_name, pg_drop_replication_slot(slot_name) from pg_replication_slots
        where failover and not synced and not active and pg_is_in_recovery()
        """;

    /// <summary>Adapts the server after an observation.</summary>
    public async Task MaintainAsync(CopyObservation observation, CancellationToken cancellationToken)
    {
        if (observation is not { Activity: CopyState.Primary or CopyState.Following, DoCommitsWait: false }) return;
        if (data.MajorVersion < FirstVersion) return;
        try
        {
            managed.SynchronizesSlots = await server.Connection.QueryAsync(["show wal_level"], cancellationToken) is [["logical"]];
            if (!managed.SynchronizesSlots || observation.Activity != CopyState.Following) return;
            foreach (var row in await server.Connection.QueryAsync([DropOwnSlots], cancellationToken))
                log($"dropped the logical slot {row[0]} from its time as the primary; the new primary's takes its place");
        }
        catch (ResourceException)
        {
            // The next observation reports a server that cannot be asked.
        }
    }
}

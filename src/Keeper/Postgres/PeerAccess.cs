using System.Globalization;
using Membership.Keeper.Fencing;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Postgres;

/// <summary>
/// Lets the other copies connect to an open primary: their database role, their lines in <c>pg_hba.conf</c> and their slots.
/// </summary>
internal sealed class PeerAccess(PostgresSettings settings, OwnedFiles files, PostgresServer server)
{
    private const string BlockStart = "# Begin of the lines that membership-keeper maintains.";
    private const string BlockEnd = "# End of the lines that membership-keeper maintains.";

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    /// <summary>The functions through which <c>pg_rewind</c> reads the primary's files.</summary>
    private static readonly string[] RewindFunctions =
    [
        "pg_ls_dir(text, boolean, boolean)", "pg_stat_file(text, boolean)", "pg_read_binary_file(text)",
        "pg_read_binary_file(text, bigint, bigint, boolean)",
    ];

    /// <summary>Grants access to the other nodes that have a copy, and drops the slots of all others.</summary>
    public async Task GrantAsync(IReadOnlyList<ClusterNodeState> peers, CancellationToken cancellationToken)
    {
        var role = settings.ReplicationUser;
        var slots = $"array[{string.Join(',', peers.Select(static peer => $"'{ReplicationNames.GetSlot(peer.Id)}'"))}]::text[]";
        var verifier = ScramVerifier.Create(SecretFile.Read(settings.SecretFile));
        var rows = await server.QueryAsync(
        [
            "show hba_file",
            $"select pg_drop_replication_slot(slot_name) from pg_replication_slots where starts_with(slot_name, '{ReplicationNames.Prefix}') "
            + $"and not active and slot_name <> all ({slots})",
            $"select 1 from (select pg_create_physical_replication_slot(name, true) from unnest({slots}) name "
            + "where name not in (select slot_name::text from pg_replication_slots)) created",
            $"do $$ begin if to_regrole('\"{role}\"') is null then create role \"{role}\"; end if; end $$",
            $"grant execute on function {string.Join(", ", RewindFunctions)} to \"{role}\"",
            $"grant connect on database postgres to \"{role}\"",
            $"do $$ begin execute format('alter role %I login replication password %L', '{role}', current_setting('membership.verifier')); end $$",
        ], new() { ["PGOPTIONS"] = $"-c membership.verifier={verifier}" }, Timeout, cancellationToken);
        WriteAccessRules(string.Join('|', rows[0]), peers);
    }

    /// <summary>Replaces the slots whose WAL is gone. A new one reserves nothing until its secondary connects.</summary>
    public Task RenewLostSlotsAsync(CancellationToken cancellationToken) => server.QueryAsync(
    [
        "select pg_drop_replication_slot(slot_name), pg_create_physical_replication_slot(slot_name) from pg_replication_slots "
        + $"where starts_with(slot_name, '{ReplicationNames.Prefix}') and wal_status = 'lost' and not active",
    ], cancellationToken);

    /// <summary>Writes the new timeline to the control file, where <c>pg_rewind</c> looks for it.</summary>
    public Task CheckpointAsync(CancellationToken cancellationToken) =>
        server.QueryAsync(["checkpoint"], [], System.Threading.Timeout.InfiniteTimeSpan, cancellationToken);

    private void WriteAccessRules(string path, IReadOnlyList<ClusterNodeState> peers)
    {
        var rules =
            from address in peers.SelectMany(static peer => peer.Addresses ?? [])
            let bits = address.Contains(':', StringComparison.Ordinal) ? 128 : 32
            select string.Create(
                CultureInfo.InvariantCulture,
                $"host replication,postgres \"{settings.ReplicationUser}\" {address.Split('%')[0]}/{bits} scram-sha-256");
        var lines = (files.Read(path) ?? "").Split('\n').ToList();
        if ((lines.IndexOf(BlockStart), lines.IndexOf(BlockEnd)) is ( >= 0 and var start, var end) && end > start)
            lines.RemoveRange(start, end - start + 1);
        files.Write(path, string.Join('\n', [BlockStart, .. rules, BlockEnd, .. lines]));
        server.Signal(ProcessCalls.SignalHangUp);
    }
}

using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using Membership.Keeper.Fencing;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Postgres;

/// <summary>
/// Keeps the other copies able to connect to an open primary: their database role, their lines in <c>pg_hba.conf</c> and their slots.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "The cancellation token source has no timer.")]
internal sealed class PeerAccess(
    PostgresSettings settings, DataDirectory data, PostgresServer server, Action<string> log, TimeProvider time)
{
    private const string BlockStart = "# Begin of the lines that membership-keeper maintains.";
    private const string BlockEnd = "# End of the lines that membership-keeper maintains.";
    private const string OwnSlots = $"from pg_get_replication_slots() where starts_with(slot_name, '{ReplicationNames.Prefix}')";

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(2);

    /// <summary>The functions through which <c>pg_rewind</c> reads the primary's files.</summary>
    private static readonly string[] RewindFunctions =
    [
        "pg_ls_dir(text, boolean, boolean)", "pg_stat_file(text, boolean)", "pg_read_binary_file(text)",
        "pg_read_binary_file(text, bigint, bigint, boolean)",
    ];

    private readonly CancellationTokenSource _ended = new();
    private Task _preparing = Task.CompletedTask;
    private (string Password, string Verifier)? _granted;
    private bool _hasCheckpoint;
    private bool _hasReloaded;

    /// <summary>Why the secondaries cannot connect, or empty.</summary>
    public string Problem { get; private set; } = "";

    /// <summary>Compares the role, the rules and the slots with what the peers need, and repairs any difference.</summary>
    public async Task MaintainAsync(IReadOnlyList<ClusterNodeState> peers, CancellationToken cancellationToken)
    {
        if (peers.Count == 0 || !_preparing.IsCompleted) return;
        try
        {
            var rows = await server.Connection.QueryAsync([FormatReading(peers)], cancellationToken);
            if (rows is not [[var hasRole, var verifier, var foreignVerifier, var hasSlots, var isOverLimit, var ssl, .. var path]]) return;
            if (isOverLimit == "t") await RenewOverlongSlotsAsync(cancellationToken);
            var password = SecretFile.Read(settings.SecretFile);
            if (foreignVerifier.Length > 0 && !ScramVerifier.Matches(foreignVerifier, password))
                throw new ResourceException(
                    $"the role {settings.ReplicationUser} exists with another password, which its clients may need; "
                    + "name another user under replication, or give the role the password in secret_file");
            var isPrepared = hasSlots == "t" && _hasCheckpoint;
            if (!isPrepared) _preparing = PrepareAsync(peers);
            try
            {
                WriteAccessRules(string.Join('|', path), ssl == "on" ? "hostssl" : "host", peers);
            }
            finally
            {
                if (_granted != (password, verifier)) await GrantAsync(hasRole == "t", password, cancellationToken);
            }

            if (isPrepared) Problem = "";
        }
        catch (Exception e) when (e is ResourceException or IOException or UnauthorizedAccessException)
        {
            Report(e);
        }
    }

    public async Task EndAsync()
    {
        await _ended.CancelAsync();
        await _preparing;
    }

    private static string FormatSlots(IReadOnlyList<ClusterNodeState> peers) =>
        $"array[{string.Join(',', peers.Select(static peer => peer.Id).Order().Select(static id => $"'{ReplicationNames.GetSlot(id)}'"))}]";

    /// <summary>The limit applies to the cluster's slots only, so it is not left to <c>max_slot_wal_keep_size</c>.</summary>
    private string FormatOverlongSlots() => string.Create(
        CultureInfo.InvariantCulture,
        $"{OwnSlots} and (wal_status = 'lost' or pg_current_wal_lsn() - restart_lsn > {settings.MaxRetainedWalMb << 20})");

    /// <summary>A role that lacks the rights for a rewind has not been the cluster's so far.</summary>
    private string FormatReading(IReadOnlyList<ClusterNodeState> peers) => $"""
        select exists (select from pg_authid where rolname = '{settings.ReplicationUser}'),
          (select rolpassword from pg_authid where rolname = '{settings.ReplicationUser}' and rolcanlogin and rolreplication),
          (select rolpassword from pg_authid where rolname = '{settings.ReplicationUser}' and oid not in
            (select grantee from pg_proc, aclexplode(proacl) where pg_proc.oid = '{RewindFunctions[0]}'::regprocedure)),
          (select names @> {FormatSlots(peers)} and unused <@ {FormatSlots(peers)}
            from (select array(select slot_name::text {OwnSlots}) names, array(select slot_name::text {OwnSlots} and not active) unused) s),
          exists (select {FormatOverlongSlots()}), current_setting('ssl'), current_setting('hba_file')
        """;

    /// <summary>A new slot reserves nothing until its secondary connects.</summary>
    private Task<string[][]> RenewOverlongSlotsAsync(CancellationToken cancellationToken) => server.Connection.QueryAsync(
    [
        $"select pg_terminate_backend(active_pid), pg_sleep(0.1) {FormatOverlongSlots()} and active",
        "select pg_drop_replication_slot(slot_name), pg_create_physical_replication_slot(slot_name) "
        + $"{FormatOverlongSlots()} and not active",
    ], cancellationToken);

    /// <summary>Uses the lasting connection, so that the verifier is in no command line, and plain SQL, which loads no library.</summary>
    private async Task GrantAsync(bool hasRole, string password, CancellationToken cancellationToken)
    {
        var (role, verifier) = ($"\"{settings.ReplicationUser}\"", ScramVerifier.Create(password));
        string[] transaction =
        [
            "set local synchronous_commit = local",   // prints nothing, so that an error is the first line
            $"{(hasRole ? "alter" : "create")} role {role} login replication password '{verifier}'",
            $"grant execute on function {string.Join(", ", RewindFunctions)} to {role}", $"grant connect on database postgres to {role}",
            .. data.ReservesConnections ? [$"grant pg_use_reserved_connections to {role}"] : (string[])[],
        ];
        await server.Connection.QueryAsync([string.Join(@" \; ", transaction)], cancellationToken);
        _granted = (password, verifier);
    }

    /// <summary>Creates the slots of the other nodes that have a copy, and drops those of all others.</summary>
    private async Task PrepareAsync(IReadOnlyList<ClusterNodeState> peers)
    {
        await Task.Yield();
        var slots = FormatSlots(peers);
        try
        {
            await server.Connection.QuerySeparatelyAsync(
            [
                $"select pg_drop_replication_slot(slot_name) {OwnSlots} and not active and slot_name <> all ({slots})",
                $"select pg_create_physical_replication_slot(name, true) from unnest({slots}) name "
                + "where name not in (select slot_name::text from pg_replication_slots)",
            ], [], Timeout, _ended.Token);

            // This writes the new timeline to the control file, where pg_rewind looks for it.
            if (!_hasCheckpoint)
                await server.Connection.QuerySeparatelyAsync(["checkpoint"], [], System.Threading.Timeout.InfiniteTimeSpan, _ended.Token);
            _hasCheckpoint = true;
        }
        catch (OperationCanceledException)
        {
            // The role has ended.
        }
        catch (Exception e) when (e is ResourceException or IOException or UnauthorizedAccessException)
        {
            Report(e);
            await Task.Delay(RetryDelay, time, _ended.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private void Report(Exception error)
    {
        var problem = $"cannot let the other copies connect: {error.Message}";
        if (problem != Problem) log(problem);
        Problem = problem;
    }

    private void WriteAccessRules(string path, string connectionType, IReadOnlyList<ClusterNodeState> peers)
    {
        var rules =
            from address in peers.SelectMany(static peer => peer.Addresses ?? [])
            let bits = address.Contains(':', StringComparison.Ordinal) ? 128 : 32
            select string.Create(
                CultureInfo.InvariantCulture,
                $"{connectionType} replication,postgres \"{settings.ReplicationUser}\" {address.Split('%')[0]}/{bits} scram-sha-256");
        // An editor or cp may have emptied the file for a moment.
        if (data.Files.Read(path) is not [_, ..] text) return;
        var lines = text.Split('\n').ToList();
        if ((lines.IndexOf(BlockStart), lines.IndexOf(BlockEnd)) is ( >= 0 and var start, var end) && end > start)
            lines.RemoveRange(start, end - start + 1);
        var isChanged = data.Files.Write(path, string.Join('\n', [BlockStart, .. rules, BlockEnd, .. lines]));

        // The previous keeper may have died between writing and reloading.
        if (isChanged || !_hasReloaded) server.Signal(ProcessCalls.SignalHangUp);
        _hasReloaded = true;
    }
}

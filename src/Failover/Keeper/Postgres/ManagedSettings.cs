using System.Globalization;
using System.Numerics;
using Membership.Keeper.Fencing;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Postgres;

/// <summary>Writes the keeper's settings to a file that <c>ALTER SYSTEM RESET ALL</c> does not touch and that no backup contains.</summary>
internal sealed class ManagedSettings(
    PostgresSettings settings, DataDirectory data, PostgresServer server, ClusterParameters parameters, Func<int> countPeers)
{
    private const string Header = "# Written by membership-keeper, which undoes any change. Edit the included file instead.";
    private const string AutoFile = "postgresql.auto.conf";
    private const string Reserved = "reserved_connections = ";
    private const string PasswordFileName = $"{DataDirectory.UncopiedPrefix}membership.pgpass";
    private const string EarlierPasswordFile = "membership.pgpass";

    private static readonly string[] Keys = ["synchronous_standby_names", "primary_conninfo", "primary_slot_name", "restart_after_crash"];

    /// <summary>They would also govern the subscriptions of a primary, so only a standby has them.</summary>
    private static readonly string[] Receiver =
        ["wal_retrieve_retry_interval = 500ms", "wal_receiver_status_interval = 1s", "wal_receiver_timeout = 10s"];

    /// <summary>They precede the administrator's file, which may therefore switch them off.</summary>
    private static readonly string[] SlotSynchronization = ["sync_replication_slots = on", "hot_standby_feedback = on"];

    private bool? _synchronizesSlots;   // null until this keeper has asked the server
    private long? _keptWalMb;
    private string[]? _lines;   // null until this keeper has written them
    private IReadOnlyList<CopyReference>? _awaited;   // null unless the copy is an open primary

    /// <summary>The server can copy logical slots from its primary. It takes effect with the next <see cref="Repair"/>.</summary>
    public bool SynchronizesSlots
    {
        get => _synchronizesSlots ?? (server.IsRunning && ReadLines(DataDirectory.ManagedFile).Contains(SlotSynchronization[0]));
        set => _synchronizesSlots = value;
    }

    /// <summary>The default of <c>wal_keep_size</c>: at most a quarter of the room that there was when the copy started.</summary>
    public long KeptWalMb => _keptWalMb ??= Math.Min(settings.MaxRetainedWalMb, 1L << BitOperations.Log2((data.WalCapacity >> 20) / 4));

    /// <summary>Why the files are not up to date, or empty.</summary>
    public string Problem { get; private set; } = "";

    /// <summary>A reload would put the wanted wait set into effect, because the file that overrides all others has it.</summary>
    public bool HasWaitSet => ReadLines(AutoFile).LastOrDefault(static line => GetKey(line) == Keys[0]) == _lines?[0];

    /// <summary>Sets the wait set of a primary, which has no upstream.</summary>
    /// <param name="holdsCommits">No commit is acknowledged.</param>
    public void SetWaitSet(CopyWaitSet waitSet, bool holdsCommits = false)
    {
        _awaited = waitSet.Copies;
        Write(ReplicationNames.FormatWaitSet(waitSet, holdsCommits), "", "");
    }

    /// <summary>Makes the copy follow nobody. If it is promoted, it acknowledges nothing.</summary>
    public void Close() => WriteStandby("", "");

    public void SetUpstream(IReadOnlyList<string> addresses, CopyReference own)
    {
        // A password in the connection string would be logged at each reload.
        var password = SecretFile.Read(settings.SecretFile).Replace("\\", "\\\\", StringComparison.Ordinal)
            .Replace(":", "\\:", StringComparison.Ordinal);
        data.Files.Write(data.GetPath(PasswordFileName), OwnedFiles.Encode($"*:*:*:{settings.ReplicationUser}:{password}\n"));
        var connection = string.Create(
            CultureInfo.InvariantCulture,
            $"host={string.Join(',', addresses)} port={settings.Port} user={settings.ReplicationUser} passfile={PasswordFileName} "
            + $"application_name={ReplicationNames.GetApplicationName(own)} connect_timeout=3 dbname=postgres");
        WriteStandby($"{connection} options=-cwal_sender_timeout=10s", ReplicationNames.GetSlot(own.Node));
    }

    /// <summary>Returns the wait set that a keeper has last written, or null if there is none.</summary>
    public string? ReadWaitSet() =>
        ReadLines(server.ReadsManagedFile ? DataDirectory.ManagedFile : AutoFile).LastOrDefault(static line => GetKey(line) == Keys[0])
            ?.Split('\'') is [_, var value, ..] ? value : null;

    /// <summary>Brings the files up to date, or restores them if somebody has changed them. A failure is only a problem.</summary>
    public void Repair()
    {
        var hasChanged = false;
        try
        {
            hasChanged = WriteOwnLines();
            hasChanged |= WriteParameters();
            if (_lines is not null) data.Files.Delete(data.GetPath(EarlierPasswordFile));
            Problem = "";
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            Problem = $"its configuration files cannot be brought up to date: {e.Message}";
        }

        if (hasChanged) server.Signal(ProcessCalls.SignalHangUp);
    }

    private void WriteStandby(string connection, string slot)
    {
        _awaited = null;
        Write(ReplicationNames.FormatWaitSet(ReplicationNames.Closed), connection, slot);
    }

    private void Write(string standbyNames, string connection, string slot)
    {
        // A server that recovered from a crash by itself would reopen with whatever WAL it found.
        _lines = [.. Keys.Zip([standbyNames, connection, slot, "off"], FormatLine)];
        WriteOwnLines();
        Repair();

        // Also if the files are unchanged: the previous keeper may have died between the two steps.
        server.Signal(ProcessCalls.SignalHangUp);
    }

    /// <summary>Returns true if a file has changed.</summary>
    private bool WriteOwnLines()
    {
        if (_lines is not { } lines) return false;

        // The wait set is in both files, so that it also holds for a primary that somebody starts by hand.
        var (wanted, overridden) = server.ReadsManagedFile ? (lines[..1], parameters.Values) : (lines, null);
        var found = ReadLines(AutoFile)
            .ToLookup(line => Keys.Contains(GetKey(line)) || overridden?.GetValueOrDefault(GetKey(line)) is not null);
        return (!found[true].SequenceEqual(wanted) && WriteLines(AutoFile, [.. found[false], .. wanted]))
            | WriteLines(DataDirectory.ManagedFile, ListManagedLines(lines));
    }

    private IEnumerable<string> ListManagedLines(string[] lines)
    {
        // A logical consumer must not get a change that a copy which may be promoted lacks.
        var slots = string.Join(',', (_awaited ?? []).Select(static copy => ReplicationNames.GetSlot(copy.Node)).Distinct());
        string[] all =
        [
            Header, string.Create(CultureInfo.InvariantCulture, $"wal_keep_size = {KeptWalMb}MB"),
            .. ListReservation(), .. SynchronizesSlots ? SlotSynchronization : [], $"include {Quote(settings.MainFile)}",
            $"include_if_exists {Quote(DataDirectory.ParametersFile)}", .. _awaited is null ? Receiver : [], .. lines,

            // The keeper reads why a start fails. Clients get the administrator's language.
            .. server.IsReady ? [] : (string[])["lc_messages = 'C'"],
        ];
        return SynchronizesSlots ? all.Append(FormatLine("synchronized_standby_slots", slots)) : all;
    }

    /// <summary>Reserves one connection for each peer's rewind. A running server keeps its lines, or it would ask for a restart.</summary>
    /// <remarks>Superusers use these up first, so one of their three is moved here.</remarks>
    private IEnumerable<string> ListReservation() =>
        server.IsRunning ? ReadLines(DataDirectory.ManagedFile).Where(static line => line.Contains(Reserved, StringComparison.Ordinal))
        : data.ReservesConnections
            ? [$"superuser_{Reserved}2", string.Create(CultureInfo.InvariantCulture, $"{Reserved}{countPeers() + 1}")]
        : [];

    /// <summary>A parameter whose new value is refused keeps its line.</summary>
    private bool WriteParameters()
    {
        if (_lines is null || parameters.Values is not { } values) return false;
        var lines = values.Select(each => each.Value is { } value
            ? FormatLine(each.Key, value)
            : ReadLines(DataDirectory.ParametersFile).LastOrDefault(line => GetKey(line) == each.Key));
        return WriteLines(DataDirectory.ParametersFile, lines.OfType<string>());
    }

    private static string FormatLine(string key, string value) => $"{key} = {Quote(value)}";

    private static string Quote(string value) => OwnedFiles.Encode(QuoteText(value));

    /// <summary>Returns a value as a configuration file has it.</summary>
    public static string QuoteText(string value) =>
        $"'{value.Replace("\\", "\\\\", StringComparison.Ordinal).Replace("'", "''", StringComparison.Ordinal)}'";

    private string[] ReadLines(string name) =>
        (data.Files.Read(data.GetPath(name)) ?? "").Split('\n', StringSplitOptions.RemoveEmptyEntries);

    private static string GetKey(string line) => line.TrimStart().Split('=', ' ', '\t')[0].ToLowerInvariant();

    private bool WriteLines(string name, IEnumerable<string> lines) =>
        data.Files.WriteEvenIfFull(data.GetPath(name), string.Concat(lines.Select(static line => $"{line}\n")));
}

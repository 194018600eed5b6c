using System.Globalization;
using Membership.Keeper.Fencing;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Postgres;

/// <summary>Writes the keeper's settings to a file that <c>ALTER SYSTEM RESET ALL</c> does not touch and that no backup contains.</summary>
internal sealed class ManagedSettings(PostgresSettings settings, DataDirectory data, OwnedFiles files, PostgresServer server)
{
    private const string Header = "# Written by membership-keeper, which undoes any change. Edit the included file instead.";
    private const string AutoFile = "postgresql.auto.conf";
    private const string PasswordFileName = $"{DataDirectory.UncopiedPrefix}membership.pgpass";
    private const string EarlierPasswordFile = "membership.pgpass";

    private static readonly string[] Keys = ["synchronous_standby_names", "primary_conninfo", "primary_slot_name"];

    private string[]? _lines;   // null until this keeper has written them

    /// <summary>Sets the wait set of a primary, which has no upstream.</summary>
    public void SetWaitSet(string standbyNames) => Write(standbyNames, "", "");

    /// <summary>Makes the copy follow nobody. If it is promoted, it acknowledges nothing.</summary>
    public void Close() => SetWaitSet(ReplicationNames.FormatWaitSet(ReplicationNames.Closed));

    public void SetUpstream(IReadOnlyList<string> addresses, CopyReference own)
    {
        // A password in the connection string would be logged at each reload.
        var password = SecretFile.Read(settings.SecretFile).Replace("\\", "\\\\", StringComparison.Ordinal)
            .Replace(":", "\\:", StringComparison.Ordinal);
        files.Write(data.GetPath(PasswordFileName), OwnedFiles.Encode($"*:*:*:{settings.ReplicationUser}:{password}\n"));
        var connection = string.Create(
            CultureInfo.InvariantCulture,
            $"host={string.Join(',', addresses)} port={settings.Port} user={settings.ReplicationUser} passfile={PasswordFileName} "
            + $"application_name={ReplicationNames.GetApplicationName(own)} connect_timeout=3");
        Write(ReplicationNames.FormatWaitSet(ReplicationNames.Closed), connection, ReplicationNames.GetSlot(own.Node));
    }

    /// <summary>Returns the wait set that a keeper has last written, or null if there is none.</summary>
    public string? ReadWaitSet() =>
        ReadLines(server.ReadsManagedFile ? DataDirectory.ManagedFile : AutoFile).LastOrDefault(static line => GetKey(line) == Keys[0])
            ?.Split('\'') is [_, var value, ..] ? value : null;

    /// <summary>Restores the keeper's lines if somebody has changed them. The server does not reload.</summary>
    public void Repair()
    {
        if (_lines is not { } lines) return;
        var mainFile = settings.MainFile.Replace("\\", "\\\\", StringComparison.Ordinal).Replace("'", "''", StringComparison.Ordinal);
        files.Write(data.GetPath(DataDirectory.ManagedFile), Join([Header, OwnedFiles.Encode($"include '{mainFile}'"), .. lines]));

        // The wait set is in both files, so that it also holds for a primary that somebody starts by hand.
        var wanted = server.ReadsManagedFile ? lines[..1] : lines;
        var found = ReadLines(AutoFile).ToLookup(static line => Keys.Contains(GetKey(line)));
        if (!found[true].SequenceEqual(wanted)) files.Write(data.GetPath(AutoFile), Join([.. found[false], .. wanted]));
    }

    private void Write(params string[] values)
    {
        _lines = [.. Keys.Zip(values, static (key, value) => $"{key} = '{value}'")];
        Repair();
        files.Delete(data.GetPath(EarlierPasswordFile));

        // Also if the files are unchanged: the previous keeper may have died between the two steps.
        server.Signal(ProcessCalls.SignalHangUp);
    }

    private string[] ReadLines(string name) => (files.Read(data.GetPath(name)) ?? "").Split('\n', StringSplitOptions.RemoveEmptyEntries);

    private static string GetKey(string line) => line.TrimStart().Split('=', ' ', '\t')[0].ToLowerInvariant();

    private static string Join(IEnumerable<string> lines) => string.Concat(lines.Select(static line => $"{line}\n"));
}

using System.Globalization;
using Membership.Keeper.Fencing;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Postgres;

/// <summary>Writes the keeper's lines of <c>postgresql.auto.conf</c>, and keeps the lines of <c>ALTER SYSTEM</c>.</summary>
internal sealed class ManagedSettings(PostgresSettings settings, DataDirectory data, OwnedFiles files, PostgresServer server)
{
    private const string FileName = "postgresql.auto.conf";
    private const string PasswordFileName = "membership.pgpass";

    private static readonly string[] Keys = ["synchronous_standby_names", "primary_conninfo", "primary_slot_name"];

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

    private void Write(params string[] values)
    {
        var others = (files.Read(data.GetPath(FileName)) ?? "").Split('\n', StringSplitOptions.RemoveEmptyEntries)
            .Where(static line => !Keys.Contains(line.TrimStart().Split('=', ' ', '\t')[0], StringComparer.OrdinalIgnoreCase));
        var own = Keys.Zip(values, static (key, value) => $"{key} = '{value}'");
        files.Write(data.GetPath(FileName), string.Concat(others.Concat(own).Select(static line => $"{line}\n")));

        // Also if the file is unchanged: the previous keeper may have died between the two steps.
        server.Signal(ProcessCalls.SignalHangUp);
    }
}

namespace Membership.Keeper.Postgres;

/// <summary>An error in a server's configuration files, which the running server ignores until its next reload or start.</summary>
/// <param name="BlocksReload">The server applies no change at all, so it cannot be given a wait set.</param>
internal sealed record ServerFileError(string Text, bool BlocksReload)
{
    private const string Query = """
        select coalesce(lower(name), ''), name is null or starts_with(error, 'unrecognized'),
          concat_ws(': ', sourcefile || ':' || sourceline, name, error)
        from pg_file_settings where error is not null
        """;

    /// <summary>Returns the most serious error, or null. A change that only needs a restart is none.</summary>
    public static async Task<ServerFileError?> FindAsync(ServerConnection connection, CancellationToken cancellationToken)
    {
        var errors = await connection.QueryAsync([Query], cancellationToken);
        if (errors.Length == 0) return null;

        // The first query has set these flags, also without a reload.
        var pending = await connection.QueryAsync(["select lower(name) from pg_settings where pending_restart"], cancellationToken);
        return errors.Where(row => row.Length >= 3 && !pending.Any(each => each[0] == row[0]))
            .Select(static row => new ServerFileError($"its configuration has an error: {string.Join('|', row[2..])}", row[1] == "t"))
            .MaxBy(static error => error.BlocksReload);
    }
}

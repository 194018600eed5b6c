using Membership.Keeper.Processes;

namespace Membership.Keeper.Postgres;

/// <summary>An error in a server's configuration files, which the running server ignores until its next reload or start.</summary>
/// <param name="BlocksReload">The server applies no change at all, so it cannot be given a wait set.</param>
internal sealed record ServerFileError(string Text, bool BlocksReload);

/// <summary>How a server's configuration files differ from the settings with which it runs.</summary>
/// <param name="Error">The most serious error, or null. A change that only needs a restart is none.</param>
/// <param name="PendingRestart">The parameters whose change takes effect at the next start.</param>
internal sealed record ServerFiles(ServerFileError? Error, IReadOnlyList<string> PendingRestart)
{
    /// <summary>The row of a removed line has neither a name nor a file, and its error quotes the name.</summary>
    private const string Query = """
        select coalesce(lower(name), lower(substring(error from '"(.*)" cannot be changed without restarting')), ''),
          name is null or starts_with(error, 'unrecognized'), concat_ws(': ', sourcefile || ':' || sourceline, name, error)
        from pg_file_settings where error is not null
        """;

    /// <summary>No restart changes what the keeper has set on the command line.</summary>
    private const string PendingQuery = """
        select lower(name), source not in ('command line', 'override') from pg_settings where pending_restart order by 1
        """;

    public static async Task<ServerFiles> ReadAsync(ServerConnection connection, CancellationToken cancellationToken)
    {
        var errors = await connection.QueryAsync([Query], cancellationToken);
        if (errors.Length == 0) return new(null, []);

        // The first query has set these flags, also without a reload.
        var pending = await connection.QueryAsync([PendingQuery], cancellationToken);
        return new(
            errors.Where(row => row.Length >= 3 && !pending.Any(each => each[0] == row[0]))
                .Select(static row => new ServerFileError(
                    $"its configuration has an error: {ProgramOutput.Quote(string.Join('|', row[2..]))}", row[1] == "t"))
                .MaxBy(static error => error.BlocksReload),
            [.. pending.Where(each => each is [_, "t"] && errors.Any(row => row[0] == each[0])).Select(static each => each[0])]);
    }
}

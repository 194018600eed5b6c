using System.Globalization;

namespace Membership.Keeper.Postgres;

/// <summary>The settings that a standby must have at least as high as the primary that wrote its WAL. The control file has those.</summary>
internal sealed class StandbyLimits(PostgresPrograms programs)
{
    private static readonly (string Setting, string Label)[] All =
    [
        ("max_connections", "max_connections setting"), ("max_worker_processes", "max_worker_processes setting"),
        ("max_wal_senders", "max_wal_senders setting"), ("max_prepared_transactions", "max_prepared_xacts setting"),
        ("max_locks_per_transaction", "max_locks_per_xact setting"),
    ];

    /// <summary>Returns <c>NAME=VALUE</c> for each setting that the configuration files set too low.</summary>
    public async Task<List<string>> ListRaisedAsync(CancellationToken cancellationToken) =>
        await CompareAsync(
            await Task.WhenAll(All.Select(each => programs.ReadSettingAsync(each.Setting, cancellationToken))), cancellationToken);

    /// <summary>Returns whether a running standby has replayed a change to a higher value than its own, which pauses it for good.</summary>
    public async Task<bool> AreExceededAsync(ServerConnection connection, CancellationToken cancellationToken)
    {
        var query = $"select {string.Join(", ", All.Select(static each => $"current_setting('{each.Setting}')"))}";
        return await connection.QueryAsync([query], cancellationToken) is [var row] && await CompareAsync(row, cancellationToken) is not [];
    }

    private async Task<List<string>> CompareAsync(string[] values, CancellationToken cancellationToken)
    {
        var control = await programs.ReadControlFileAsync(cancellationToken);
        return
        [
            .. from pair in All.Zip(values)
               let needed = LogPositions.Parse(control.GetValueOrDefault(pair.First.Label, ""))
               where needed > LogPositions.Parse(pair.Second)
               select string.Create(CultureInfo.InvariantCulture, $"{pair.First.Setting}={needed}"),
        ];
    }
}

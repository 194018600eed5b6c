using System.Globalization;

namespace Membership.Keeper.Postgres;

/// <summary>A setting that the configuration files give a lower value than a standby needs.</summary>
internal sealed record RaisedLimit(string Setting, ulong Configured, ulong Needed)
{
    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Setting}={Needed}");
}

/// <summary>The settings that a standby must have at least as high as the primary that wrote its WAL. The control file has those.</summary>
internal sealed class StandbyLimits(PostgresPrograms programs)
{
    private static readonly (string Setting, string Label)[] All =
    [
        ("max_connections", "max_connections setting"), ("max_worker_processes", "max_worker_processes setting"),
        ("max_wal_senders", "max_wal_senders setting"), ("max_prepared_transactions", "max_prepared_xacts setting"),
        ("max_locks_per_transaction", "max_locks_per_xact setting"),
    ];

    /// <summary>Returns the settings that the configuration files set too low.</summary>
    public async Task<List<RaisedLimit>> ListRaisedAsync(CancellationToken cancellationToken) =>
        await CompareAsync(
            await Task.WhenAll(All.Select(each => programs.ReadSettingAsync(each.Setting, cancellationToken))), cancellationToken);

    /// <summary>Returns whether a running standby has replayed a change to a higher value than its own, which pauses it for good.</summary>
    public async Task<bool> AreExceededAsync(ServerConnection connection, CancellationToken cancellationToken)
    {
        var query = $"select {string.Join(", ", All.Select(static each => $"current_setting('{each.Setting}')"))}";
        return await connection.QueryAsync([query], cancellationToken) is [var row] && await CompareAsync(row, cancellationToken) is not [];
    }

    /// <summary>Returns whether a standby that was started with raised limits has replayed their change to its own values.</summary>
    public async Task<bool> AreLoweredAsync(IReadOnlyList<RaisedLimit> raised, CancellationToken cancellationToken)
    {
        var control = await programs.ReadControlFileAsync(cancellationToken);
        return raised.All(limit => ReadNeeded(control, Array.Find(All, each => each.Setting == limit.Setting).Label) <= limit.Configured);
    }

    private async Task<List<RaisedLimit>> CompareAsync(string[] values, CancellationToken cancellationToken)
    {
        var control = await programs.ReadControlFileAsync(cancellationToken);
        return
        [
            .. from pair in All.Zip(values)
               let limit = new RaisedLimit(pair.First.Setting, LogPositions.Parse(pair.Second), ReadNeeded(control, pair.First.Label))
               where limit.Needed > limit.Configured
               select limit,
        ];
    }

    private static ulong ReadNeeded(Dictionary<string, string> control, string label) =>
        LogPositions.Parse(control.GetValueOrDefault(label));
}

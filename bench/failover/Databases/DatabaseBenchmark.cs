using System.Globalization;
using System.Text.Json;

namespace Membership.Bench.Failover.Databases;

/// <summary>Measures the pause of a writing PostgreSQL client under Membership and under Patroni, one system after the other.</summary>
internal sealed class DatabaseBenchmark(FailoverBenchmarkOptions options, CancellationToken cancellationToken)
{
    private static readonly (DatabaseEvent Event, string Name, string Title)[] Rows =
    [
        (DatabaseEvent.PowerLoss, "power-loss", "The primary loses power"), (DatabaseEvent.Switchover, "switchover", "Planned switchover"),
    ];

    private readonly List<DatabaseRound> _rounds = [];

    public static IReadOnlyList<DatabaseSystem> Systems { get; } = [new MembershipDatabase(), new PatroniDatabase()];

    /// <summary>Prints the result. Returns the exit code, which is 1 if a system has failed or has lost a row.</summary>
    public async Task<int> RunAsync()
    {
        foreach (var system in Systems)
        {
            try
            {
                await MeasureAsync(system);
            }
            catch (Exception failure) when (failure is TimeoutException or InvalidOperationException)
            {
                Console.Error.WriteLine($"failover: {system.Name}: {failure.Message}. Use --logs to keep the machines' logs.");
                return 1;
            }
        }

        Console.WriteLine(options.Json ? FormatJson() : string.Join('\n', FormatTable()));
        return _rounds.Exists(static round => round.MissingRows > 0) ? 1 : 0;
    }

    private async Task MeasureAsync(DatabaseSystem system)
    {
        using var bed = new FailoverTestBed(DatabaseSystem.MachineCount, addresses: 1);
        try
        {
            var runner = new DatabaseRoundRunner(system, bed, cancellationToken);
            await using var writer = await runner.StartAsync();
            foreach (var (what, name, _) in Rows)
            {
                for (var number = 1; number <= options.Rounds; number++)
                {
                    _rounds.Add(await runner.RunAsync(what, writer));
                    Console.Error.WriteLine(string.Create(
                        CultureInfo.InvariantCulture,
                        $"{DateTime.Now:HH:mm:ss.fff} {system.Name}, {name}, {number}/{options.Rounds}: {_rounds[^1].Pause.TotalSeconds:0.000} s"));
                }
            }
        }
        finally
        {
            if (options.LogDirectory is not null) bed.CopyLogs(Path.Combine(options.LogDirectory, $"{system.Name}.postgresql"));
        }
    }

    private IEnumerable<string> FormatTable()
    {
        yield return $"The client's pause in seconds: median (min-max) of {options.Rounds} rounds. {FailoverBenchmarkReport.HostDescription}.";
        yield return "";
        yield return $"| | {Systems[0].Name} | {Systems[1].Name} | ratio |";
        yield return "| --- | --- | --- | --- |";
        foreach (var (what, _, title) in Rows)
        {
            var (own, peer) = (ListPauses(Systems[0], what), ListPauses(Systems[1], what));
            yield return string.Create(
                CultureInfo.InvariantCulture,
                $"| {title} | {FailoverBenchmarkReport.FormatMedianAndRange(own, "0.00")} | {FailoverBenchmarkReport.FormatMedianAndRange(peer, "0.00")} "
                + $"| {FailoverBenchmarkReport.GetMedian(own) / FailoverBenchmarkReport.GetMedian(peer):0.00} |");
        }

        yield return $"| Acknowledged rows lost | {CountLostRows(Systems[0])} | {CountLostRows(Systems[1])} | |";
        yield return "";
        foreach (var system in Systems) yield return $"- {system.Name}: {system.Title}";
    }

    private string FormatJson() => JsonSerializer.Serialize(
        new
        {
            machine = FailoverBenchmarkReport.HostDescription,
            rounds = options.Rounds,
            systems = Systems.Select(system => new
            {
                system = system.Name,
                settings = system.Title,
                pause_s = Rows.ToDictionary(static row => row.Name, row => ListPauses(system, row.Event)),
                rows_lost = CountLostRows(system),
            }),
        },
        FailoverBenchmarkReport.IndentedJsonOptions);

    private double[] ListPauses(DatabaseSystem system, DatabaseEvent what) =>
        [.. _rounds.Where(round => round.System == system && round.Event == what).Select(static round => round.Pause.TotalSeconds)];

    private int CountLostRows(DatabaseSystem system) =>
        _rounds.Where(round => round.System == system).Max(static round => round.MissingRows);
}

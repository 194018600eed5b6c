using System.Globalization;
using System.Text.Json;
using static Membership.Bench.Failover.FailoverBenchmarkReport;

namespace Membership.Bench.Failover.Databases;

/// <summary>Measures the pause of a writing PostgreSQL client under Membership and under Patroni, one system after the other.</summary>
internal sealed class DatabaseBenchmark(FailoverBenchmarkOptions options, CancellationToken cancellationToken)
{
    private static readonly DatabaseSystem Default = new MembershipDatabase(HasGrace: true);
    private static readonly DatabaseSystem WithoutGrace = new MembershipDatabase(HasGrace: false);
    private static readonly DatabaseSystem Peer = new PatroniDatabase();

    private static readonly (DatabaseSystem Own, DatabaseEvent Event, string Name, string Title)[] Rows =
    [
        (Default, DatabaseEvent.PowerLoss, "power-loss", "The primary loses power"),
        (WithoutGrace, DatabaseEvent.PowerLoss, "power-loss", "The same with `grace: 0s`"),
        (Default, DatabaseEvent.Pause, "pause", "The primary pauses for 3 s"),
        (Default, DatabaseEvent.Switchover, "switchover", "Planned switchover"),
    ];

    private readonly List<DatabaseRound> _rounds = [];
    private (double[] Own, double[] Plain) _rates = ([], []);
    private (double[] Own, double[] Peer) _pool = ([], []);

    public static IReadOnlyList<DatabaseSystem> Systems { get; } = [Default, WithoutGrace, Peer];

    /// <summary>Prints the result. Returns the exit code, which is 1 if a system has failed or has lost a row.</summary>
    public async Task<int> RunAsync()
    {
        try
        {
            _pool.Own = await PoolBenchmark.RunAsync(Default, options.Rounds, cancellationToken);
            _pool.Peer = await PoolBenchmark.RunAsync(Peer, options.Rounds, cancellationToken);
            _rates = await WriteRateBenchmark.RunAsync(Default, cancellationToken);
            foreach (var system in Systems) await MeasureAsync(system);
        }
        catch (Exception failure) when (failure is TimeoutException or InvalidOperationException or IOException)
        {
            Console.Error.WriteLine($"failover: {failure.Message}. Use --logs to keep the machines' logs.");
            return 1;
        }

        Console.WriteLine(options.Json ? FormatJson() : string.Join('\n', FormatTable()));
        return _rounds.Exists(static round => round.MissingRows > 0) ? 1 : 0;
    }

    private static IEnumerable<(DatabaseEvent Event, string Name)> ListEvents(DatabaseSystem system) =>
        Rows.Where(row => system == Peer || row.Own == system).Select(static row => (row.Event, row.Name)).Distinct();

    private async Task MeasureAsync(DatabaseSystem system)
    {
        using var bed = new FailoverTestBed(DatabaseSystem.MachineCount, addresses: 1);
        try
        {
            var runner = new DatabaseRoundRunner(system, bed, cancellationToken);
            await using var writer = new DatabaseWriter(bed, runner.Servers, await runner.StartAsync());
            foreach (var (what, name) in ListEvents(system))
            {
                for (var number = 1; number <= options.Rounds; number++)
                {
                    _rounds.Add(await runner.RunAsync(what, writer));
                    var pause = _rounds[^1].Pause.TotalSeconds.ToString("0.000", CultureInfo.InvariantCulture);
                    Console.Error.WriteLine($"{system.Name}, {name}, {number}/{options.Rounds}: {pause} s");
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
        yield return $"The client's pause in seconds: median (min-max) of {options.Rounds} rounds. {HostDescription}.";
        yield return "";
        yield return $"| | {Default.Name} | {Peer.Name} | ratio |";
        yield return "| --- | --- | --- | --- |";
        var rows = Rows.Select(row => (row.Title, ListPauses(row.Own, row.Event), ListPauses(Peer, row.Event)));
        foreach (var (title, own, peer) in rows.Append(("The same for pgbench through PgBouncer", _pool.Own, _pool.Peer)))
        {
            yield return string.Create(
                CultureInfo.InvariantCulture,
                $"| {title} | {FormatMedianAndRange(own, "0.00")} | {FormatMedianAndRange(peer, "0.00")} "
                + $"| {GetMedian(own) / GetMedian(peer):0.00} |");
        }

        yield return $"| Promotions after a pause | {CountNeedlessPromotions(Default)} | {CountNeedlessPromotions(Peer)} | |";
        yield return $"| Acknowledged rows lost | {CountLostRows(Default) + CountLostRows(WithoutGrace)} | {CountLostRows(Peer)} | |";
        yield return "";
        double[] ratios = [.. _rates.Own.Zip(_rates.Plain, static (own, plain) => own / plain)];
        yield return $"Commits per second: {FormatMedianAndRange(_rates.Own, "0")}, and {FormatMedianAndRange(_rates.Plain, "0")} with "
            + $"plain synchronous replication. Ratio of the pairs: {FormatMedianAndRange(ratios, "0.00")}.";
        yield return "";
        foreach (var system in Systems) yield return $"- {system.Name}: {system.Title}";
    }

    private string FormatJson() => JsonSerializer.Serialize(
        new
        {
            machine = HostDescription,
            rounds = options.Rounds,
            systems = Systems.Select(system => new
            {
                system = system.Name,
                settings = system.Title,
                pause_s = ListEvents(system).ToDictionary(static each => each.Name, each => ListPauses(system, each.Event)),
                rows_lost = CountLostRows(system),
                promotions_after_pause = CountNeedlessPromotions(system),
            }),
            pool_pause_s = new { membership = _pool.Own, patroni = _pool.Peer },
            commits_per_s = new { membership = _rates.Own, plain = _rates.Plain },
        },
        IndentedJsonOptions);

    private double[] ListPauses(DatabaseSystem system, DatabaseEvent what) =>
        [.. _rounds.Where(round => round.System == system && round.Event == what).Select(static round => round.Pause.TotalSeconds)];

    private int CountNeedlessPromotions(DatabaseSystem system) =>
        _rounds.Count(round => round.System == system && round is { Event: DatabaseEvent.Pause, HasPromoted: true });

    private int CountLostRows(DatabaseSystem system) =>
        _rounds.Where(round => round.System == system).Max(static round => round.MissingRows);
}

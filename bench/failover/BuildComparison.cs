using Membership.Bench.Builds;
using Membership.Bench.Failover.Systems;

namespace Membership.Bench.Failover;

/// <summary>
/// Compares two builds by alternating between them for every failure. Each series has its own machines, which recover from one failure
/// while the other series are measured.
/// </summary>
internal sealed class BuildComparison(FailoverBenchmarkOptions options, BuildExecutables baseline, CancellationToken cancellationToken)
{
    /// <summary>
    /// The noise floors of the metrics. A client does not notice a downtime of two ping intervals, and the ARP probes that detect split
    /// brain are sent every 5 ms.
    /// </summary>
    private const double DowntimeNoiseFloor = 0.02, SplitBrainNoiseFloor = 0.01, LostPingsNoiseFloor = 1;

    private readonly BuildComparisonTable _comparison = new(options.Rounds);

    /// <summary>Runs the comparison and returns the exit code, which is 1 if this build is slower in any row.</summary>
    public async Task<int> RunAsync()
    {
        Console.WriteLine(
            $"before: {baseline.Version}, now: {BuildExecutables.Current.Version}; {options.Rounds} rounds, times in seconds\n");
        foreach (var system in options.Systems)
            foreach (var rows in options.Failures.GroupBy(failure => failure.Setup))
            {
                if (system.ForSetup(rows.Key) is not MembershipSystem measured) continue;
                if (measured.FindMissingFeature(baseline) is not { } feature)
                    await CompareAsync(measured, [.. rows]);
                else
                    foreach (var row in rows)
                        Console.WriteLine($"skipped: {system.Name}, {row.Name}: the older build does not support {feature}\n");
            }

        return _comparison.Write(Console.Out);
    }

    private async Task CompareAsync(MembershipSystem system, IReadOnlyList<FailureScenario> failures)
    {
        var all = Enum.GetValues<ComparisonSeries>()
            .ToDictionary(
                series => series,
                series => new SeriesTestBed(
                    series == ComparisonSeries.Now ? system : system with { Build = baseline },
                    $"{system.Name}.{failures[0].Name}.{series}", options.LogDirectory, cancellationToken));
        try
        {
            for (var round = 0; round < options.Rounds && !all.Values.Any(machines => machines.IsAbandoned); round++)
                foreach (var failure in failures)
                    foreach (var series in SeriesOrder.ForRound(round))
                        if (await all[series].TryMeasureAsync(failure) is { } outcome)
                            RecordRoundResult(system, failure, round, series, outcome);
        }
        finally
        {
            foreach (var machines in all.Values) machines.Dispose();
        }
    }

    private void RecordRoundResult(
        MembershipSystem system, FailureScenario failure, int round, ComparisonSeries series, RoundResult outcome)
    {
        var title = $"{system.Timing}, {failure.Title}: ";
        Add($"{title}{failure.MetricName}", DowntimeNoiseFloor, outcome.Time.TotalSeconds);
        Add($"{title}split-brain time", SplitBrainNoiseFloor, outcome.SplitBrainTime.TotalSeconds);
        if (failure.ReportsLostPings) Add($"{title}pings lost", LostPingsNoiseFloor, outcome.LostPings);

        void Add(string row, double floor, double value) =>
            _comparison.Add(new BenchmarkMetric(row, IsHigherBetter: false, floor), round, series, value);
    }

    /// <summary>The test bed of one series. After an error, the next failure runs on a new test bed.</summary>
    private sealed class SeriesTestBed(MembershipSystem system, string name, string? logs, CancellationToken cancellationToken)
        : IDisposable
    {
        private const int TestBedsMax = 3;

        private FailoverTestBed? _bed;
        private FailoverRoundRunner? _roundRunner;
        private int _testBedsUsed;

        /// <summary>Whether the series was abandoned because every permitted test bed ended with an error.</summary>
        public bool IsAbandoned => _testBedsUsed == TestBedsMax && _bed is null;

        /// <summary>Runs one round of a failure. Returns null if the round could not be measured.</summary>
        public async Task<RoundResult?> TryMeasureAsync(FailureScenario failure)
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (IsAbandoned) return null;
            try
            {
                _roundRunner ??= await StartAsync();
                var outcome = await failure.RunAsync(_roundRunner);
                Console.Error.WriteLine(
                    FormattableString.Invariant(
                        $"{name}, {failure.Name}: {outcome.Time.TotalSeconds:0.000} s, split brain {outcome.SplitBrainTime.TotalSeconds:0.000} s, {outcome.LostPings} pings lost"));
                return outcome;
            }
            catch (Exception error) when (error is not OperationCanceledException)
            {
                Console.Error.WriteLine($"{name}, {failure.Name}: {error.Message.ReplaceLineEndings(" ")}");
                Dispose();
                return null;
            }
        }

        public void Dispose()
        {
            if (_bed is not null && logs is not null) _bed.CopyLogs(Path.Combine(logs, $"{name}.{_testBedsUsed}"));
            _bed?.Dispose();
            (_bed, _roundRunner) = (null, null);
        }

        private async Task<FailoverRoundRunner> StartAsync()
        {
            _testBedsUsed++;
            _bed = new FailoverTestBed(system.MachineCount, system.VirtualIpCount);
            var round = new FailoverRoundRunner(system, _bed, cancellationToken);
            await round.StartAsync();
            return round;
        }
    }
}

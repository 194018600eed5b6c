using Membership.Bench.Builds;
using Membership.Bench.Failover.Systems;

namespace Membership.Bench.Failover;

/// <summary>Compares two builds by alternating between them for every failure. Each series has its own machines, which recover from one failure while the other series are measured.</summary>
internal sealed class BuildComparison(FailoverOptions options, BuildExecutables baseline, CancellationToken cancellationToken)
{
    /// <summary>The noise floors of the metrics. A client does not notice a downtime of two ping intervals, and the ARP probes that detect split brain are sent every 5 ms.</summary>
    private const double DowntimeFloor = 0.02, SplitBrainFloor = 0.01, LostPingsFloor = 1;

    private readonly Comparison _comparison = new(options.Rounds);

    /// <summary>Runs the comparison and returns the exit code, which is 1 if this build is slower in any row.</summary>
    public async Task<int> RunAsync()
    {
        Console.WriteLine($"before: {baseline.Version}, now: {BuildExecutables.Current.Version}; {options.Rounds} rounds, times in seconds\n");
        foreach (var system in options.Systems)
            foreach (var rows in options.Failures.GroupBy(failure => failure.Setup))
                if (system.ForSetup(rows.Key) is MembershipSystem measured) await CompareAsync(measured, [.. rows]);
        return _comparison.Write(Console.Out);
    }

    private async Task CompareAsync(MembershipSystem system, IReadOnlyList<Failure> failures)
    {
        var all = Enum.GetValues<Series>().ToDictionary(series => series, series => new SeriesTestBed(series == Series.Now ? system : system with { Build = baseline }, $"{system.Name}.{failures[0].Name}.{series}", options.LogDirectory, cancellationToken));
        try
        {
            for (var round = 0; round < options.Rounds && !all.Values.Any(machines => machines.IsAbandoned); round++)
                foreach (var failure in failures)
                    foreach (var series in SeriesOrder.ForRound(round))
                        if (await all[series].TryMeasureAsync(failure) is { } outcome) Add(system, failure, round, series, outcome);
        }
        finally
        {
            foreach (var machines in all.Values) machines.Dispose();
        }
    }

    private void Add(MembershipSystem system, Failure failure, int round, Series series, RoundResult outcome)
    {
        var title = $"{system.Timing}, {failure.Title}: ";
        Add($"{title}{failure.MetricName}", DowntimeFloor, outcome.Time.TotalSeconds);
        Add($"{title}split-brain time", SplitBrainFloor, outcome.SplitBrainTime.TotalSeconds);
        if (failure.CountsPings) Add($"{title}pings lost", LostPingsFloor, outcome.LostPings);

        void Add(string row, double floor, double value) => _comparison.Add(new BenchmarkMetric(row, IsHigherBetter: false, floor), round, series, value);
    }

    /// <summary>The test bed of one series. After an error, the next failure runs on a new test bed.</summary>
    private sealed class SeriesTestBed(MembershipSystem system, string name, string? logs, CancellationToken cancellationToken) : IDisposable
    {
        private const int TestBedsMax = 3;

        private TestBed? _bed;
        private RoundRunner? _round;
        private int _testBedsUsed;

        /// <summary>Whether the series was abandoned because every permitted test bed ended with an error.</summary>
        public bool IsAbandoned => _testBedsUsed == TestBedsMax && _bed is null;

        /// <summary>Runs one round of a failure. Returns null if the round could not be measured.</summary>
        public async Task<RoundResult?> TryMeasureAsync(Failure failure)
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (IsAbandoned) return null;
            try
            {
                _round ??= await StartAsync();
                var outcome = await failure.RunAsync(_round);
                Console.Error.WriteLine(FormattableString.Invariant($"{name}, {failure.Name}: {outcome.Time.TotalSeconds:0.000} s, split brain {outcome.SplitBrainTime.TotalSeconds:0.000} s, {outcome.LostPings} pings lost"));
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
            (_bed, _round) = (null, null);
        }

        private async Task<RoundRunner> StartAsync()
        {
            _testBedsUsed++;
            _bed = new TestBed(system.MachineCount, system.AddressCount);
            var round = new RoundRunner(system, _bed, cancellationToken);
            await round.StartAsync();
            return round;
        }
    }
}

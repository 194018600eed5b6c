using Membership.Bench.Builds;
using Membership.Bench.Failover.Systems;

namespace Membership.Bench.Failover;

/// <summary>Compares two builds by alternating between them for every failure. Each series has its own machines, which recover from one failure while the other series are measured.</summary>
internal sealed class TwoBuilds(FailoverOptions options, BuiltCopy before, CancellationToken cancellationToken)
{
    /// <summary>The noise floors of the metrics. A client does not notice a downtime of two ping intervals, and the ARP probes that detect split brain are sent every 5 ms.</summary>
    private const double LeastSilence = 0.02, LeastTwoOwners = 0.01, LeastPings = 1;

    private readonly Comparison _comparison = new(options.Rounds);

    /// <summary>Runs the comparison and returns the exit code, which is 1 if this build is slower in any row.</summary>
    public async Task<int> RunAsync()
    {
        Console.WriteLine($"before: {before.Version}, now: {BuiltCopy.Now.Version}; {options.Rounds} rounds, times in seconds\n");
        foreach (var system in options.Systems)
            foreach (var rows in options.Failures.GroupBy(failure => failure.Setup))
                if (system.For(rows.Key) is MembershipSystem measured) await CompareAsync(measured, [.. rows]);
        return _comparison.Write(Console.Out);
    }

    private async Task CompareAsync(MembershipSystem system, IReadOnlyList<Failure> failures)
    {
        var all = Enum.GetValues<Series>().ToDictionary(series => series, series => new Machines(series == Series.Now ? system : system with { Build = before }, $"{system.Name}.{failures[0].Name}.{series}", options.Logs, cancellationToken));
        try
        {
            for (var round = 0; round < options.Rounds && !all.Values.Any(machines => machines.IsGivenUp); round++)
                foreach (var failure in failures)
                    foreach (var series in Turns.Of(round))
                        if (await all[series].TryAsync(failure) is { } outcome) Add(system, failure, round, series, outcome);
        }
        finally
        {
            foreach (var machines in all.Values) machines.Dispose();
        }
    }

    private void Add(MembershipSystem system, Failure failure, int round, Series series, Outcome outcome)
    {
        var title = $"{system.Timing}, {failure.Title}: ";
        Add($"{title}{failure.Measured}", LeastSilence, outcome.Time.TotalSeconds);
        Add($"{title}split-brain time", LeastTwoOwners, outcome.TwoOwners.TotalSeconds);
        if (failure.CountsPings) Add($"{title}pings lost", LeastPings, outcome.Lost);

        void Add(string row, double least, double value) => _comparison.Add(new Measure(row, IsMoreBetter: false, least), round, series, value);
    }

    /// <summary>The test bed of one series. After an error, the next failure runs on a new test bed.</summary>
    private sealed class Machines(MembershipSystem system, string name, string? logs, CancellationToken cancellationToken) : IDisposable
    {
        private const int BedsMax = 3;

        private TestBed? _bed;
        private Round? _round;
        private int _beds;

        /// <summary>Whether the series was abandoned because every permitted test bed ended with an error.</summary>
        public bool IsGivenUp => _beds == BedsMax && _bed is null;

        /// <summary>Runs one round of a failure. Returns null if the round could not be measured.</summary>
        public async Task<Outcome?> TryAsync(Failure failure)
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (IsGivenUp) return null;
            try
            {
                _round ??= await StartAsync();
                var outcome = await failure.RunAsync(_round);
                Console.Error.WriteLine(FormattableString.Invariant($"{name}, {failure.Name}: {outcome.Time.TotalSeconds:0.000} s, split brain {outcome.TwoOwners.TotalSeconds:0.000} s, {outcome.Lost} pings lost"));
                return outcome;
            }
            catch (Exception trouble) when (trouble is not OperationCanceledException)
            {
                Console.Error.WriteLine($"{name}, {failure.Name}: {trouble.Message.ReplaceLineEndings(" ")}");
                Dispose();
                return null;
            }
        }

        public void Dispose()
        {
            if (_bed is not null && logs is not null) _bed.KeepLogs(Path.Combine(logs, $"{name}.{_beds}"));
            _bed?.Dispose();
            (_bed, _round) = (null, null);
        }

        private async Task<Round> StartAsync()
        {
            _beds++;
            _bed = new TestBed(system.Machines, system.Addresses);
            var round = new Round(system, _bed, cancellationToken);
            await round.StartAsync();
            return round;
        }
    }
}

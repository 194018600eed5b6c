using System.Diagnostics;
using System.Globalization;
using Membership.Bench.Failover.Systems;

namespace Membership.Bench.Failover;

/// <summary>One cell of the result table: one failover system under one kind of failure, measured over several rounds.</summary>
/// <param name="System">The system that the table column is named after.</param>
/// <param name="ConfiguredSystem">That system, configured for the setup that the failure requires.</param>
/// <param name="Failure">The failure that the table row is named after.</param>
internal sealed record BenchmarkCase(FailoverSystem System, FailoverSystem ConfiguredSystem, FailureScenario Failure)
{
    /// <summary>
    /// The maximum number of test beds per case. A test bed is replaced after an error, and the case is abandoned at this limit.
    /// </summary>
    private const int TestBedsMax = 3;

    private readonly List<RoundResult> _roundResults = [];
    private readonly List<string> _measurementErrors = [];

    /// <summary>The results of the rounds that were measured successfully.</summary>
    public IReadOnlyList<RoundResult> Outcomes => _roundResults;

    /// <summary>The errors that prevented rounds from being measured.</summary>
    public IReadOnlyList<string> Problems => _measurementErrors;

    /// <summary>The total duration of the case, including system startup and the recovery after each round.</summary>
    public TimeSpan Duration { get; private set; }

    /// <summary>Measures all rounds.</summary>
    /// <exception cref="OperationCanceledException">The measurement was canceled. The test bed has been removed.</exception>
    public async Task MeasureAsync(FailoverBenchmarkOptions options, CancellationToken cancellationToken)
    {
        var started = Stopwatch.GetTimestamp();
        while (_roundResults.Count < options.Rounds && _measurementErrors.Count < TestBedsMax)
        {
            cancellationToken.ThrowIfCancellationRequested();
            try
            {
                await MeasureInNewTestBedAsync(options, cancellationToken);
            }
            catch (Exception error) when (error is not OperationCanceledException)
            {
                _measurementErrors.Add(error.Message.ReplaceLineEndings(" "));
                LogProgress($"round {_roundResults.Count + 1}: {_measurementErrors[^1]}");
            }
        }

        Duration = Stopwatch.GetElapsedTime(started);
    }

    private async Task MeasureInNewTestBedAsync(FailoverBenchmarkOptions options, CancellationToken cancellationToken)
    {
        using var bed = new FailoverTestBed(ConfiguredSystem.MachineCount, ConfiguredSystem.VirtualIpCount);
        try
        {
            var round = new FailoverRoundRunner(ConfiguredSystem, bed, cancellationToken);
            await round.StartAsync();
            while (_roundResults.Count < options.Rounds)
            {
                var outcome = await Failure.RunAsync(round);
                _roundResults.Add(outcome);
                var (done, time, splitBrain) = (_roundResults.Count, outcome.Time.TotalSeconds, outcome.SplitBrainTime.TotalSeconds);
                LogProgress($"{done}/{options.Rounds}: {time:0.000} s, split brain {splitBrain:0.000} s, {outcome.LostPings} pings lost");
                if (outcome.FirstToLast is { } spread) LogProgress($"{done}/{options.Rounds}: first to last {spread.TotalSeconds:0.000} s");
            }
        }
        finally
        {
            if (options.LogDirectory is not null)
                bed.CopyLogs(Path.Combine(options.LogDirectory, $"{System.Name}.{Failure.Name}.{_measurementErrors.Count}"));
        }
    }

    private void LogProgress(FormattableString text) =>
        Console.Error.WriteLine(
            $"{DateTime.Now.ToString("HH:mm:ss.fff", CultureInfo.InvariantCulture)} {System.Name}, {Failure.Name}, "
            + $"{text.ToString(CultureInfo.InvariantCulture)}");
}

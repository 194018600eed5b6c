using System.Diagnostics;
using System.Globalization;
using Membership.Virtual;

namespace Membership.Simulation;

/// <summary>Simulates many seeds on several threads and aggregates the results.</summary>
public sealed class SimulationCampaign(SimulationRunOptions options)
{
    /// <summary>The maximum share of void (inconclusive) runs. A campaign with more fails, because it proves too little.</summary>
    public const double MaxInconclusiveRunShare = 0.01;

    /// <summary>
    /// The default number of failures after which a campaign stops. Further runs are of little use until the first failures are fixed.
    /// </summary>
    public const int FailuresMax = 100;

    internal const int NetworkFaultKindCount = 5;

    private readonly Lock _gate = new();
    private readonly List<SimulationRunResult> _failedRuns = [];
    private readonly long[] _stepCountsByKind = new long[Enum.GetValues<StepKind>().Length];
    private readonly long[] _networkFaultCounts = new long[NetworkFaultKindCount];
    private int _runCount;
    private int _inconclusiveRunCount;
    private long _viewCount;
    private long _sendCount;
    private long _deliveryCount;
    private TimeSpan _simulatedTime;
    private TimeSpan _cpuTime;
    private TimeSpan _slowestConvergence;

    /// <summary>The number of failures after which this campaign stops. Use 1 to check only whether any failure can be found.</summary>
    public int StopAfterFailures { get; init; } = FailuresMax;

    /// <summary>The CPU time after which the campaign starts no more runs. Null means no limit.</summary>
    public TimeSpan? CpuTimeLimit { get; init; }

    public IReadOnlyList<SimulationRunResult> FailedRuns => _failedRuns;

    public int RunCount => _runCount;

    public int InconclusiveRunCount => _inconclusiveRunCount;

    public TimeSpan SimulatedTime => _simulatedTime;

    /// <summary>Simulates seeds until all are done, the time limit is reached or too many have failed.</summary>
    public void Run(IEnumerable<ulong> seeds, int jobs, TimeSpan? limit, Action<string> log)
    {
        var began = Stopwatch.GetTimestamp();
        var cpuTimeAtStart = Environment.CpuUsage.TotalTime;
        using var source = seeds.GetEnumerator();
        var workers = Enumerable.Range(0, jobs)
            .Select(_ => new Thread(() => RunWorker(source, () => IsTimeUp(began, cpuTimeAtStart, limit), log)))
            .ToList();
        workers.ForEach(worker => worker.Start());
        workers.ForEach(worker => JoinWorker(worker, log));
        _cpuTime = Environment.CpuUsage.TotalTime - cpuTimeAtStart;
    }

    private bool IsTimeUp(long began, TimeSpan cpuTimeAtStart, TimeSpan? limit) =>
        Stopwatch.GetElapsedTime(began) >= limit || Environment.CpuUsage.TotalTime - cpuTimeAtStart >= CpuTimeLimit;

    /// <summary>Waits for a worker thread. Meanwhile, logs the seed of any unusually long run, so that it can be replayed.</summary>
    private void JoinWorker(Thread worker, Action<string> log)
    {
        while (!worker.Join(PollInterval))
        {
            lock (_gate)
            {
                foreach (var (seed, since) in _startTimesOfRunningSeeds)
                {
                    if (Stopwatch.GetElapsedTime(since) > LongRunThreshold && _reportedLongRuns.Add(seed))
                        log($"seed {seed} has been running for {LongRunThreshold.TotalSeconds:F0} s\n"
                            + $"    replay: {ReplayCommand(seed, options)}");
                }
            }
        }
    }

    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan LongRunThreshold = TimeSpan.FromSeconds(20);

    private GroupStatistics _groupStatistics;
    private FencingStatistics _fencingStatistics;
    private readonly Dictionary<ulong, long> _startTimesOfRunningSeeds = [];
    private readonly HashSet<ulong> _reportedLongRuns = [];

    private void RunWorker(IEnumerator<ulong> seeds, Func<bool> isTimeUp, Action<string> log)
    {
        while (!isTimeUp())
        {
            ulong seed;
            lock (_gate)
            {
                if (_failedRuns.Count >= StopAfterFailures || !seeds.MoveNext()) return;
                seed = seeds.Current;
                _startTimesOfRunningSeeds[seed] = Stopwatch.GetTimestamp();
            }
            var result = Simulator.Run(seed, options);
            lock (_gate)
            {
                _startTimesOfRunningSeeds.Remove(seed);
                Add(result, log);
            }
        }
    }

    private void Add(SimulationRunResult result, Action<string> log)
    {
        _runCount++;
        if (result.Outcome == RunOutcome.Void) _inconclusiveRunCount++;
        _viewCount += result.Views;
        _sendCount += result.Sends;
        _deliveryCount += result.Deliveries;
        _groupStatistics = _groupStatistics.Plus(result.Groups);
        _fencingStatistics = _fencingStatistics.Plus(result.Power);
        _simulatedTime += result.Simulated;
        if (result.Convergence > _slowestConvergence) _slowestConvergence = result.Convergence;
        for (var i = 0; i < _stepCountsByKind.Length; i++) _stepCountsByKind[i] += result.Steps[i];
        for (var i = 0; i < _networkFaultCounts.Length; i++) _networkFaultCounts[i] += result.NetworkFaults[i];
        if (result.Outcome == RunOutcome.Failed)
        {
            _failedRuns.Add(result);
            var first = result.Violations[0];
            var isNew = _failedRuns.TrueForAll(other => other == result || other.Violations[0].Id != first.Id);
            log($"FAILED seed {result.Seed}: {(isNew ? first : $"{first.Id}: {first.Description}")}\n"
                + $"    replay: {ReplayCommand(result.Seed, options)}");
        }
        if (_runCount % 200 == 0)
            log(string.Create(
                CultureInfo.InvariantCulture, $"{_runCount} runs, {_simulatedTime.TotalHours:F1} h, {_failedRuns.Count} failed"));
    }

    /// <summary>Returns the shell command that reproduces a run with tracing.</summary>
    public static string ReplayCommand(ulong seed, SimulationRunOptions options) =>
        $"dotnet run -c Release --project tests/tools/Simulation -- --seed {seed}{options.CommandLineArguments} --trace";

    private string FailureBreakdown => _failedRuns.Count == 0
        ? ""
        : $" ({string.Join(", ", _failedRuns.GroupBy(run => run.Violations[0].Id).OrderBy(group => group.Key).Select(group => $"{group.Key} {group.Count()}"))})";

    /// <summary>Formats the campaign's results as a text summary.</summary>
    public string FormatReport()
    {
        var faults = SimulationPlan.FaultKinds.Select(kind => $"{kind} {_stepCountsByKind[(int)kind]}");
        var speed = _cpuTime > TimeSpan.Zero ? _simulatedTime / _cpuTime : 0;
        return string.Create(
            CultureInfo.InvariantCulture,
            $"""
             runs {_runCount}, failed {_failedRuns.Count}{FailureBreakdown}, void {_inconclusiveRunCount}, nodes {options.Nodes}
             simulated {_simulatedTime.TotalHours:F2} cluster-hours in {_cpuTime.TotalSeconds:F1} s of CPU time: {speed:F0} x real time
             views {_viewCount}, messages {_sendCount}, deliveries {_deliveryCount}, slowest convergence {_slowestConvergence.TotalSeconds:F1} s
             groups: changes {_groupStatistics.Changes}, deliveries {_groupStatistics.Deliveries}, views with new members {_groupStatistics.Synchronisations + _groupStatistics.AbortedSynchronisations} of which {_groupStatistics.AbortedSynchronisations} ended before group synchronization finished
             fencing: hosts powered off {_fencingStatistics.FencedHostCount}, reset by their watchdogs {_fencingStatistics.WatchdogResetCount}, stuck stops {_fencingStatistics.HungStopCount}
             faults: {string.Join(", ", faults)}
             datagrams: lost {_networkFaultCounts[0]}, duplicated {_networkFaultCounts[1]}, delayed {_networkFaultCounts[2]}, corrupted {_networkFaultCounts[3]}, replayed {_networkFaultCounts[4]}
             """);
    }
}

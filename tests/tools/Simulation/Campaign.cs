using System.Diagnostics;
using System.Globalization;
using Membership.Virtual;

namespace Membership.Simulation;

/// <summary>Simulates many seeds on several threads and aggregates the results.</summary>
public sealed class Campaign(RunOptions options)
{
    /// <summary>The maximum share of void (inconclusive) runs. A campaign with more fails, because it proves too little.</summary>
    public const double VoidShareMax = 0.01;

    /// <summary>The default number of failures after which a campaign stops. Further runs are of little use until the first failures are fixed.</summary>
    public const int FailuresMax = 100;

    private readonly Lock _gate = new();
    private readonly List<RunResult> _failed = [];
    private readonly long[] _steps = new long[Enum.GetValues<StepKind>().Length];
    private readonly long[] _network = new long[5];
    private int _runs;
    private int _voidRuns;
    private long _views;
    private long _sends;
    private long _deliveries;
    private TimeSpan _simulated;
    private TimeSpan _cpuTime;
    private TimeSpan _slowestConvergence;

    /// <summary>The number of failures after which this campaign stops. Use 1 to check only whether any failure can be found.</summary>
    public int StopAfterFailures { get; init; } = FailuresMax;

    /// <summary>The CPU time after which the campaign starts no more runs. Null means no limit.</summary>
    public TimeSpan? CpuTimeLimit { get; init; }

    public IReadOnlyList<RunResult> Failed => _failed;

    public int Runs => _runs;

    public int VoidRuns => _voidRuns;

    public TimeSpan Simulated => _simulated;

    /// <summary>Simulates seeds until all are done, the time limit is reached or too many have failed.</summary>
    public void Run(IEnumerable<ulong> seeds, int jobs, TimeSpan? limit, Action<string> log)
    {
        var began = Stopwatch.GetTimestamp();
        var cpuTimeAtStart = Environment.CpuUsage.TotalTime;
        using var source = seeds.GetEnumerator();
        var workers = Enumerable.Range(0, jobs).Select(_ => new Thread(() => RunWorker(source, () => IsTimeUp(began, cpuTimeAtStart, limit), log))).ToList();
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
                foreach (var (seed, since) in _running)
                {
                    if (Stopwatch.GetElapsedTime(since) > LongRunThreshold && _reportedLongRuns.Add(seed))
                        log($"seed {seed} has been running for {LongRunThreshold.TotalSeconds:F0} s\n    replay: {ReplayCommand(seed, options)}");
                }
            }
        }
    }

    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan LongRunThreshold = TimeSpan.FromSeconds(20);

    private GroupStatistics _groups;
    private FencingStatistics _power;
    private readonly Dictionary<ulong, long> _running = [];
    private readonly HashSet<ulong> _reportedLongRuns = [];

    private void RunWorker(IEnumerator<ulong> seeds, Func<bool> isTimeUp, Action<string> log)
    {
        while (!isTimeUp())
        {
            ulong seed;
            lock (_gate)
            {
                if (_failed.Count >= StopAfterFailures || !seeds.MoveNext()) return;
                seed = seeds.Current;
                _running[seed] = Stopwatch.GetTimestamp();
            }
            var result = Simulator.Run(seed, options);
            lock (_gate)
            {
                _running.Remove(seed);
                Add(result, log);
            }
        }
    }

    private void Add(RunResult result, Action<string> log)
    {
        _runs++;
        if (result.Outcome == RunOutcome.Void) _voidRuns++;
        _views += result.Views;
        _sends += result.Sends;
        _deliveries += result.Deliveries;
        _groups = _groups.Plus(result.Groups);
        _power = _power.Plus(result.Power);
        _simulated += result.Simulated;
        if (result.Convergence > _slowestConvergence) _slowestConvergence = result.Convergence;
        for (var i = 0; i < _steps.Length; i++) _steps[i] += result.Steps[i];
        for (var i = 0; i < _network.Length; i++) _network[i] += result.NetworkFaults[i];
        if (result.Outcome == RunOutcome.Failed)
        {
            _failed.Add(result);
            var first = result.Violations[0];
            var isNew = _failed.TrueForAll(other => other == result || other.Violations[0].Id != first.Id);
            log($"FAILED seed {result.Seed}: {(isNew ? first : $"{first.Id}: {first.Description}")}\n    replay: {ReplayCommand(result.Seed, options)}");
        }
        if (_runs % 200 == 0) log(string.Create(CultureInfo.InvariantCulture, $"{_runs} runs, {_simulated.TotalHours:F1} h, {_failed.Count} failed"));
    }

    /// <summary>Returns the shell command that reproduces a run with tracing.</summary>
    public static string ReplayCommand(ulong seed, RunOptions options) => $"dotnet run -c Release --project tests/tools/Simulation -- --seed {seed}{options.CommandLineArguments} --trace";

    private string FailureBreakdown => _failed.Count == 0
        ? ""
        : $" ({string.Join(", ", _failed.GroupBy(run => run.Violations[0].Id).OrderBy(group => group.Key).Select(group => $"{group.Key} {group.Count()}"))})";

    /// <summary>Formats the campaign's results as a text summary.</summary>
    public string FormatReport()
    {
        var faults = Plan.Faults.Select(kind => $"{kind} {_steps[(int)kind]}");
        var speed = _cpuTime > TimeSpan.Zero ? _simulated / _cpuTime : 0;
        return string.Create(
            CultureInfo.InvariantCulture,
            $"""
             runs {_runs}, failed {_failed.Count}{FailureBreakdown}, void {_voidRuns}, nodes {options.Nodes}
             simulated {_simulated.TotalHours:F2} cluster-hours in {_cpuTime.TotalSeconds:F1} s of CPU time: {speed:F0} x real time
             views {_views}, messages {_sends}, deliveries {_deliveries}, slowest convergence {_slowestConvergence.TotalSeconds:F1} s
             groups: changes {_groups.Changes}, deliveries {_groups.Deliveries}, views with new members {_groups.Synchronisations + _groups.AbortedSynchronisations} of which {_groups.AbortedSynchronisations} ended before group synchronization finished
             fencing: hosts powered off {_power.SwitchedOff}, reset by their watchdogs {_power.Reset}, stuck stops {_power.Stuck}
             faults: {string.Join(", ", faults)}
             datagrams: lost {_network[0]}, duplicated {_network[1]}, delayed {_network[2]}, corrupted {_network[3]}, replayed {_network[4]}
             """);
    }
}

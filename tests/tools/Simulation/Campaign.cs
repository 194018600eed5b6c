using System.Collections.Concurrent;
using System.Globalization;
using Membership.Simulation.Plans;
using Membership.Simulation.Runs;
using Membership.Virtual;

namespace Membership.Simulation;

/// <summary>Simulates many seeds on several threads of one process, which compiles the code only once.</summary>
/// <param name="template">The workloads and settings that all runs share.</param>
internal sealed class Campaign(Plan template, Action<string> log)
{
    /// <summary>A campaign with a larger share of void runs fails, because it proves too little.</summary>
    private const double VoidShareMax = 0.01;

    private static readonly TimeSpan LongRunThreshold = TimeSpan.FromSeconds(30);

    private readonly Lock _gate = new();
    private readonly List<RunResult> _failures = [];
    private readonly SortedDictionary<string, int> _workloads = new(StringComparer.Ordinal);
    private readonly SortedDictionary<string, int> _exemptions = new(StringComparer.Ordinal);
    private readonly SortedDictionary<string, int> _outcomes = new(StringComparer.Ordinal);
    private (int Runs, int Void, long Views, TimeSpan Simulated) _total;
    private TimeSpan _processorTime;

    /// <summary>Further runs are of little use until the first failures are fixed.</summary>
    public int FailuresMax { get; init; } = 100;

    /// <summary>The processor time after which no more runs begin, or null.</summary>
    public TimeSpan? ProcessorTimeLimit { get; init; }

    public bool HasPassed => _failures.Count == 0 && _total.Void <= _total.Runs * VoidShareMax;

    /// <summary>Returns an endless sequence of seeds that the given number determines.</summary>
    public static IEnumerable<ulong> DeriveSeeds(ulong basis)
    {
        for (var random = new SeededRandom(basis); ;) yield return random.NextUInt64() >> 16;
    }

    /// <summary>Simulates seeds until all are done, the time is up or too many have failed. Then logs a summary.</summary>
    public void Run(IEnumerable<ulong> seeds, int jobs) => Run(seeds.Select(seed => template with { Seed = seed }), jobs);

    /// <summary>Like <see cref="Run(IEnumerable{ulong}, int)"/>, for plans that may have steps of their own.</summary>
    public void Run(IEnumerable<Plan> plans, int jobs)
    {
        var timeAtStart = Environment.CpuUsage.TotalTime;
        var source = plans.TakeWhile(_ =>
            _failures.Count < FailuresMax && !(Environment.CpuUsage.TotalTime - timeAtStart >= ProcessorTimeLimit));
        var unbuffered = Partitioner.Create(source, EnumerablePartitionerOptions.NoBuffering);
        Parallel.ForEach(unbuffered, new ParallelOptions { MaxDegreeOfParallelism = jobs }, plan =>
        {
            // A run that never ends would otherwise not reveal its seed.
            using var alarm = new Timer(
                _ => log($"seed {plan.Seed} is taking more than {LongRunThreshold}"), null, LongRunThreshold, Timeout.InfiniteTimeSpan);
            var result = SimulationRun.Execute(plan);
            lock (_gate) Add(result, isReplay: plan.Steps is not null);
        });
        _processorTime = Environment.CpuUsage.TotalTime - timeAtStart;
        log(FormatSummary());
    }

    private static string Format(IEnumerable<KeyValuePair<string, int>> counts) =>
        string.Join(", ", counts.Select(static each => $"{each.Key} {each.Value}"));

    private void Add(RunResult result, bool isReplay)
    {
        _total = (_total.Runs + 1, _total.Void + (result.IsVoid ? 1 : 0), _total.Views + result.Views, _total.Simulated + result.Simulated);
        foreach (var name in result.Plan.Workloads) _workloads[name] = _workloads.GetValueOrDefault(name) + 1;
        foreach (var name in result.Exemptions.Select(static each => $"{each}"))
            _exemptions[name] = _exemptions.GetValueOrDefault(name) + 1;
        if (result.Outcome is { } outcome) _outcomes[outcome] = _outcomes.GetValueOrDefault(outcome) + 1;
        if (_total.Runs % 1000 == 0) log($"{_total.Runs} runs, {_failures.Count} failed");
        if (result.Violation is not { } violation) return;
        _failures.Add(result);
        if (isReplay)
        {
            log($"FAILED {violation.Id}: {violation.Description}\n{result.Plan}");
            return;
        }

        var options = string.Concat(template.Settings.Select(static each => $" --{each.Key} {each.Value}"))
            + (template.Workloads.Count == 0 ? "" : $" --workloads {string.Join(',', template.Workloads)}");
        log($"FAILED seed {result.Plan.Seed}: {violation.Id}: {violation.Description}\n"
            + $"    in {string.Join(',', result.Plan.Workloads)}, {result.Plan.Settings.GetValueOrDefault("quorum", "majority")}; shrink: "
            + $"dotnet run -c Release --project tests/tools/Simulation -- --seed {result.Plan.Seed}{options} --shrink");
    }

    private string FormatSummary() => string.Create(
        CultureInfo.InvariantCulture,
        $"""
         runs {_total.Runs}, failed {_failures.Count}, void {_total.Void}
         simulated {_total.Simulated.TotalHours:F1} hours with {_total.Views} views in {_processorTime.TotalSeconds:F1} s of processor time
         workloads: {Format(_workloads)}
         runs in which an exemption began: {Format(_exemptions)}
         outcomes while the faults stay: {Format(_outcomes)}
         """);
}

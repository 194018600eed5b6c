using System.Collections.Concurrent;
using System.Globalization;
using Membership.Simulation.Plans;
using Membership.Simulation.Runs;
using Membership.Virtual;

namespace Membership.Simulation.Restarts;

/// <summary>Runs each plan without and with a restart of one daemon, and compares how the two runs end (invariant I133).</summary>
/// <param name="template">The settings that all runs share.</param>
internal sealed class RestartSearch(Plan template, Action<string> log)
{
    /// <summary>The number of runs with a random restart that are compared with one plan's run without a restart.</summary>
    private const int RestartsPerPlan = 5;

    private readonly Lock _gate = new();
    private readonly SortedDictionary<string, int> _excuses = new(StringComparer.Ordinal);
    private int _pairs;
    private int _plans;
    private int _failures;

    public bool HasPassed => _failures == 0 && _pairs > 0;

    public int FailuresMax { get; init; } = 100;

    /// <summary>Returns the difference that a restart has made and what allows it, or null if there is none.</summary>
    public static (string Difference, Excuse Excuse)? Compare(RunResult plain, RunResult restarted) =>
        restarted.Violation is { } violation ? ($"{violation.Id}: {violation.Description}", Excuse.None)
        : restarted.Ending is { } ending && plain.Ending is { } expected && ending.FindDifference(expected) is { } difference
            ? (difference, ending.FindExcuse(expected))
            : null;

    /// <summary>Returns the plan without its restart.</summary>
    public static Plan RemoveRestart(Plan plan) => plan with
    {
        Settings = plan.Settings.Where(static each => !each.Key.StartsWith("restart-", StringComparison.Ordinal)).ToDictionary(),
    };

    /// <summary>Compares runs until there have been so many pairs, or too many failures. Then logs a summary.</summary>
    public void Run(IEnumerable<ulong> seeds, int pairs, int jobs)
    {
        var source = Partitioner.Create(
            seeds.TakeWhile(_ => _pairs < pairs && _failures < FailuresMax), EnumerablePartitionerOptions.NoBuffering);
        Parallel.ForEach(source, new ParallelOptions { MaxDegreeOfParallelism = jobs }, Search);
        log($"pairs {_pairs} of {_plans} plans, failed {_failures}\n"
            + $"allowed differences: {string.Join(", ", _excuses.Select(static each => $"{each.Key} {each.Value}"))}");
    }

    private static Plan InsertRestart(Plan plan, int nodes, SeededRandom random)
    {
        var steps = plan.Steps ?? [];
        var (index, node) = (random.Next(steps.Count), 1 + random.Next(nodes));
        var (step, lead) = (steps[index].Arguments, (double)RestartWorkload.Lead / SimulationRun.Second);
        var mayPrecede = step["node"] != $"{node}" || RestartWorkload.NetworkSteps.Contains(step["do"]);
        var at = mayPrecede && random.Chance(0.25) ? random.NextDouble() * lead : lead + random.NextLogUniform(0.05, 30);
        return plan with
        {
            Settings = new Dictionary<string, string>(plan.Settings)
            {
                ["restart-step"] = $"{index + 1}",
                ["restart-node"] = $"{node}",
                ["restart-at"] = at.ToString("G4", CultureInfo.InvariantCulture),
                ["restart-for"] = random.NextLogUniform(0.1, 3).ToString("G4", CultureInfo.InvariantCulture),
            },
        };
    }

    private void Search(ulong seed)
    {
        // The real cipher and the replay of the decisions only cost time here.
        var settings = new Dictionary<string, string>(template.Settings) { ["aes"] = "no", ["replay-decisions"] = "no" };
        var plain = SimulationRun.Execute(template with { Seed = seed, Workloads = ["restart"], Settings = settings });
        Interlocked.Increment(ref _plans);
        if (plain.Violation is { } violation) Fail($"{violation.Id}: {violation.Description}", plain);
        if (plain.Violation is not null || plain.Ending is null) return;
        var (random, mode) = (SeededRandom.Named(seed, "restarts"), plain.Plan.Settings.GetValueOrDefault("quorum", "majority"));
        var nodes = QuorumModes.All.First(each => each.Name == mode).Sizes[0];
        for (var i = 0; i < RestartsPerPlan; i++)
        {
            var restarted = SimulationRun.Execute(InsertRestart(plain.Plan, nodes, random));
            if (restarted.Ending is { HasRestarted: true } && Interlocked.Increment(ref _pairs) % 1000 == 0) log($"{_pairs} pairs");
            if (Compare(plain, restarted) is not var (difference, excuse)) continue;
            if (excuse == Excuse.None) Fail(difference, restarted);
            else lock (_gate) _excuses[$"{excuse}"] = _excuses.GetValueOrDefault($"{excuse}") + 1;
        }
    }

    private void Fail(string difference, RunResult result)
    {
        Interlocked.Increment(ref _failures);
        log($"FAILED {difference}\n{result.Plan}");
    }
}

using Membership.Simulation.Runs;

namespace Membership.Simulation.Plans;

/// <summary>Removes steps, settings and workloads from a failing plan for as long as it violates the same invariant.</summary>
internal sealed class Shrinker(RunResult failure, Action<string> log)
{
    private const int RunsMax = 1500;

    private readonly string? _invariant = failure.Violation?.Id;
    private RunResult _best = failure;
    private int _runs;

    private Plan Best => _best.Plan;

    private IReadOnlyList<PlanStep> Steps => Best.Steps ?? [];

    public RunResult Shrink()
    {
        for (var before = int.MaxValue; Best.ToString().Length is var size && size < before; before = size)
        {
            foreach (var verb in Steps.Select(static step => step.Verb).Distinct().ToList())
                Try(Best with { Steps = [.. Steps.Where(step => step.Verb != verb)] });
            foreach (var name in Best.Workloads.ToList())
                _ = Best.Workloads.Count > 1 && Try(Best with { Workloads = [.. Best.Workloads.Where(each => each != name)] });
            for (var chunk = Steps.Count / 2; chunk > 0; chunk /= 2) RemoveSteps(chunk);
            foreach (var name in Best.Settings.Keys.ToList())
                Try(Best with { Settings = Best.Settings.Where(each => each.Key != name).ToDictionary() });
            log($"{Steps.Count} steps and {Best.Settings.Count} settings after {_runs} runs");
        }

        return _best;
    }

    private void RemoveSteps(int chunk)
    {
        for (var start = 0; start < Steps.Count;)
        {
            if (!Try(Best with { Steps = [.. Steps.Take(start), .. Steps.Skip(start + chunk)] })) start += chunk;
        }
    }

    private bool Try(Plan smaller)
    {
        if (++_runs > RunsMax || SimulationRun.Execute(smaller) is not { Violation: { } violation } result
            || violation.Id != _invariant)
            return false;
        _best = result;
        return true;
    }
}

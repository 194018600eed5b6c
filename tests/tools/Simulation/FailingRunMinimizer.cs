namespace Membership.Simulation;

/// <summary>
/// Minimizes a failing run. Removes halves, quarters and ever smaller parts of its steps, as long as the same invariant is still violated.
/// </summary>
public static class FailingRunMinimizer
{
    /// <summary>The maximum number of simulation runs that one minimization may use.</summary>
    public const int RunsMax = 400;

    /// <summary>Returns the indexes of the steps needed to reproduce the failure, or null if the seed does not fail.</summary>
    public static IReadOnlyList<int>? Shrink(ulong seed, SimulationRunOptions options, Action<string> log)
    {
        var first = Simulator.Run(seed, options);
        if (first.Outcome != RunOutcome.Failed) return null;
        var id = first.Violations[0].Id;
        var kept = Enumerable.Range(0, SimulationPlan.Generate(RandomizedRunSettings.Generate(seed, options), seed).Count).ToList();
        var runs = 0;
        log($"seed {seed} violates {id} with {kept.Count} steps");
        for (var chunkSize = Math.Max(1, kept.Count / 2); kept.Count > 0 && runs < RunsMax;)
        {
            var before = kept.Count;
            for (var start = 0; start < kept.Count && runs < RunsMax; runs++)
            {
                List<int> fewer = [.. kept.Take(start), .. kept.Skip(start + chunkSize)];
                var result = Simulator.Run(seed, options, fewer);
                if (result.Outcome == RunOutcome.Failed && result.Violations[0].Id == id) kept = fewer;
                else start += chunkSize;
            }
            log($"  {kept.Count} steps after {runs} runs");
            if (chunkSize == 1 && kept.Count == before) break;
            chunkSize = Math.Max(1, Math.Min(chunkSize / 2, kept.Count / 2));
        }
        return kept;
    }
}

namespace Membership.Simulation;

/// <summary>Minimizes a failing run. Removes halves, quarters and ever smaller parts of its steps, as long as the same invariant is still violated.</summary>
public static class Shrinker
{
    /// <summary>The maximum number of simulation runs that one minimization may use.</summary>
    public const int RunsMax = 400;

    /// <summary>Returns the indexes of the steps needed to reproduce the failure, or null if the seed does not fail.</summary>
    public static IReadOnlyList<int>? Shrink(ulong seed, Shape shape, Action<string> say)
    {
        var first = Simulator.Run(seed, shape);
        if (first.Verdict != Verdict.Failed) return null;
        var id = first.Violations[0].Id;
        var kept = Enumerable.Range(0, Plan.Draw(Swarm.Draw(seed, shape), seed).Count).ToList();
        var runs = 0;
        say($"seed {seed} violates {id} with {kept.Count} steps");
        for (var part = Math.Max(1, kept.Count / 2); kept.Count > 0 && runs < RunsMax;)
        {
            var before = kept.Count;
            for (var start = 0; start < kept.Count && runs < RunsMax; runs++)
            {
                List<int> fewer = [.. kept.Take(start), .. kept.Skip(start + part)];
                var result = Simulator.Run(seed, shape, fewer);
                if (result.Verdict == Verdict.Failed && result.Violations[0].Id == id) kept = fewer;
                else start += part;
            }
            say($"  {kept.Count} steps after {runs} runs");
            if (part == 1 && kept.Count == before) break;
            part = Math.Max(1, Math.Min(part / 2, kept.Count / 2));
        }
        return kept;
    }
}

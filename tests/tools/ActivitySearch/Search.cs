using System.Runtime.InteropServices;

namespace Membership.ActivitySearch;

/// <summary>The outcome of an exhaustive search.</summary>
/// <param name="States">The number of distinct states that were reached.</param>
/// <param name="Counterexample">The violated property and a shortest history that violates it; null if there is none.</param>
public sealed record SearchResult(int States, string? Counterexample);

/// <summary>Visits every state that a scenario can reach within its budget.</summary>
public sealed class Search
{
    private readonly Fingerprint _fingerprint = new();
    private readonly Dictionary<ulong, Budget[]> _visited = [];

    private Search()
    {
    }

    /// <summary>Searches depth first, which needs little memory. After a violation it searches breadth first for the trace.</summary>
    public static SearchResult Run(Scenario scenario)
    {
        var search = new Search();
        var violation = search.Explore(Model.Initial(scenario));
        return new SearchResult(search._visited.Count, violation is null ? null : new Search().FindShortest(scenario, violation));
    }

    /// <summary>Visits all that a world reaches by free steps, then descends through each step that costs something.</summary>
    private Violation? Explore(World start)
    {
        if (!Visit(start)) return null;
        if (IsProgressChecked(start) && Model.CheckProgress(start) is { } obstacle) return new Violation(obstacle, IsProgress: true);
        List<World> reached = [start];
        List<(World World, Step Step)> costly = [];
        for (var i = 0; i < reached.Count; i++)
        {
            foreach (var step in Model.GetEnabledSteps(reached[i]))
            {
                if (step.Cost is not null)
                {
                    costly.Add((reached[i], step));
                    continue;
                }

                var next = Model.Apply(reached[i], step);
                if (Model.Check(next) is { } violation) return new Violation(violation, IsProgress: false);
                if (Visit(next)) reached.Add(next);
            }
        }

        return costly.Select(edge => Explore(Model.Apply(edge.World, edge.Step))).FirstOrDefault(static found => found is not null);
    }

    private string FindShortest(Scenario scenario, Violation found)
    {
        Queue<(World World, Trace? Trace)> queue = new([(Model.Initial(scenario), null)]);
        while (queue.TryDequeue(out var current))
        {
            foreach (var step in Model.GetEnabledSteps(current.World))
            {
                var (next, trace) = (Model.Apply(current.World, step), new Trace(current.Trace, step));
                var isNew = Visit(next);
                var violation = Model.Check(next) ?? (found.IsProgress && isNew ? Model.CheckProgress(next) : null);
                if (violation is not null) return $"{violation}: {trace}";
                if (isNew) queue.Enqueue((next, trace));
            }
        }

        return $"{found.Text}: no trace, so the fingerprint merges states that differ";
    }

    /// <summary>The check ends with a view of its own, so it is made only where the budget has one left.</summary>
    private static bool IsProgressChecked(World world) => world.Budget.Allows(Cost.View);

    /// <summary>Returns false if the state has been visited with at least as much of every budget left.</summary>
    private bool Visit(World world)
    {
        ref var budgets = ref CollectionsMarshal.GetValueRefOrAddDefault(_visited, _fingerprint.Compute(world), out _);
        budgets ??= [];
        foreach (var budget in budgets)
        {
            if (budget.Covers(world.Budget)) return false;
        }

        budgets = [world.Budget, .. budgets];
        return true;
    }

    private sealed record Violation(string Text, bool IsProgress);

    private sealed record Trace(Trace? Before, Step Step)
    {
        public override string ToString() => Before is null ? Step.ToString() : $"{Before}; {Step}";
    }
}

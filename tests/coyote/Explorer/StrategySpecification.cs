using System.Globalization;

namespace Membership.Explorer;

/// <summary>The algorithms that can make a test's choices.</summary>
public enum StrategyKind
{
    /// <summary>Random walk: chooses uniformly among the enabled actors. This strategy is fair.</summary>
    Random,

    /// <summary>
    /// Probabilistic concurrency testing: each id has a random priority, which is lowered at a few random steps (Burckhardt et al., "A
    /// Randomized Scheduler with Probabilistic Guarantees", 2010).
    /// </summary>
    Pct,

    /// <summary>
    /// Partial order sampling: each pending event has a random priority. Events that race with the event that just ran get new priorities
    /// (Yuan et al., 2018).
    /// </summary>
    Pos,

    /// <summary>
    /// Delay bounding: runs the first enabled actor, except at a few random steps that move it behind all others (Emmi et al.,
    /// "Delay-Bounded Scheduling", 2011).
    /// </summary>
    Delay,

    /// <summary>Depth-first search: enumerates all schedule choices and data choices.</summary>
    Dfs,

    /// <summary>Coverage-guided search: mutates earlier runs that reached new states.</summary>
    Coverage,
}

/// <summary>
/// A strategy and its parameter: the bug depth d for PCT, or the number of allowed delays for delay bounding and depth-first search.
/// </summary>
/// <param name="Kind">The strategy's algorithm.</param>
/// <param name="Depth">The strategy's parameter, or 0 if it has none. For depth-first search, 0 means that delays are unbounded.</param>
public readonly record struct StrategySpecification(StrategyKind Kind, int Depth = 0)
{
    private const int PctDepthDefault = 3;
    private const int DelaysDefault = 3;

    /// <summary>The default mix of strategies: some for breadth, some for deep bugs, and one that is guided by coverage.</summary>
    public static IReadOnlyList<StrategySpecification> Portfolio { get; } =
    [
        new(StrategyKind.Random), new(StrategyKind.Pct, 3), new(StrategyKind.Pos), new(StrategyKind.Delay, 2),
        new(StrategyKind.Coverage), new(StrategyKind.Pct, 10), new(StrategyKind.Pos), new(StrategyKind.Delay, 6),
    ];

    /// <summary>
    /// Parses a comma-separated list of strategy names, such as <c>pct3,pos,random</c>. The name <c>portfolio</c> expands to
    /// <see cref="Portfolio"/>.
    /// </summary>
    /// <returns>The strategies, or null if a name is unknown or the list is empty.</returns>
    public static IReadOnlyList<StrategySpecification>? Parse(string names)
    {
        var all = new List<StrategySpecification>();
        foreach (var name in names.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries))
        {
            if (name == "portfolio") all.AddRange(Portfolio);
            else if (ParseName(name) is { } choice) all.Add(choice);
            else return null;
        }
        return all.Count == 0 ? null : all;
    }

    /// <summary>Returns the strategy's name in the form that <see cref="Parse"/> accepts.</summary>
    public override string ToString() =>
        Kind.ToString().ToLowerInvariant() + (Depth == 0 ? "" : Depth.ToString(CultureInfo.InvariantCulture));

    private static StrategySpecification? ParseName(string name)
    {
        var letters = name.TrimEnd([.. "0123456789"]);
        if (!Enum.TryParse<StrategyKind>(letters, ignoreCase: true, out var kind)) return null;
        if (letters.Length == name.Length)
            return new StrategySpecification(
                kind, kind switch { StrategyKind.Pct => PctDepthDefault, StrategyKind.Delay => DelaysDefault, _ => 0 });
        var takesNumber = kind is StrategyKind.Pct or StrategyKind.Delay or StrategyKind.Dfs;
        if (!takesNumber || !int.TryParse(name.AsSpan(letters.Length), NumberStyles.None, CultureInfo.InvariantCulture, out var depth)
            || depth == 0)
            return null;
        return new StrategySpecification(kind, depth);
    }
}

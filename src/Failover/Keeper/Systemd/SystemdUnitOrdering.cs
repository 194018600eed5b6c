namespace Membership.Keeper.Systemd;

/// <summary>
/// The systemd ordering dependencies of a set of units, used to find which of them start after a given unit, directly or transitively.
/// </summary>
/// <remarks>
/// The property <c>After</c> also lists the implicit dependencies: a target is ordered after the units that it wants, and after
/// every loaded unit that names it in <c>Before=</c>.
/// </remarks>
internal sealed class SystemdUnitOrdering
{
    /// <summary>
    /// Early boot targets that most of a host's units are ordered before. The search skips them if the target unit starts after them.
    /// </summary>
    private static readonly string[] EarlyBootTargets = ["sysinit.target", "basic.target"];

    private readonly Dictionary<string, string[]> _afterDependencies = [];
    private readonly string _target;

    private SystemdUnitOrdering(string target) => _target = target;

    /// <summary>Reads the ordering from systemd, with one query per dependency level. Returns null if any query fails.</summary>
    /// <param name="target">The target unit that <see cref="FindAfterChainToTarget"/> searches for.</param>
    /// <param name="show">Returns the output of <c>systemctl show --property=Id,After</c> for the given units, or null on failure.</param>
    public static async Task<SystemdUnitOrdering?> ReadAsync(
        IEnumerable<string> units, string target, Func<IReadOnlyList<string>, Task<string?>> show)
    {
        var order = new SystemdUnitOrdering(target);
        for (List<string> level = [.. units.Append(target).Distinct()]; level.Count > 0;)
        {
            if (await show(level) is not { } text) return null;
            foreach (var (unit, properties) in level.Zip(UnitProperties.Parse(text, level.Count)))
            {
                if (!properties.ContainsKey("Id")) return null;
                order._afterDependencies[unit] = UnitProperties.SplitNames(properties.GetValueOrDefault("After", ""));
            }

            var skipped = EarlyBootTargets.Intersect(order._afterDependencies[target]);
            level = [.. level.Where(unit => unit != target)
                .SelectMany(unit => order._afterDependencies[unit]).Except(order._afterDependencies.Keys).Except(skipped)];
        }

        return order;
    }

    /// <summary>Returns the shortest chain of <c>After</c> dependencies from a unit to the target unit, or null if there is none.</summary>
    public IReadOnlyList<string>? FindAfterChainToTarget(string unit)
    {
        HashSet<string> seen = [unit];
        for (Queue<string[]> paths = new([[unit]]); paths.TryDequeue(out var path);)
        {
            if (path[^1] == _target) return path;
            foreach (var next in _afterDependencies.GetValueOrDefault(path[^1], []).Where(seen.Add)) paths.Enqueue([.. path, next]);
        }

        return null;
    }
}

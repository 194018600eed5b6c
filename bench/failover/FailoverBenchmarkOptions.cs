using System.Globalization;
using Membership.Bench.Builds;
using Membership.Bench.Failover.Systems;

namespace Membership.Bench.Failover;

/// <summary>The command-line options of the failover benchmark.</summary>
/// <param name="Systems">The systems to measure, one table column each.</param>
/// <param name="Failures">The failures to inject, one table row each.</param>
/// <param name="Rounds">How many times each case is repeated.</param>
/// <param name="Parallel">How many cases run in parallel, each in its own test bed.</param>
/// <param name="Json">Whether to print JSON instead of a table.</param>
/// <param name="LogDirectory">The directory in which to keep the logs of all machines, or null to discard them.</param>
/// <param name="BaselineClone">
/// A clone that holds an older build to compare this build with, or null to compare the systems with each other.
/// </param>
internal sealed record FailoverBenchmarkOptions(
    IReadOnlyList<FailoverSystem> Systems,
    IReadOnlyList<FailureScenario> Failures,
    int Rounds,
    int Parallel,
    bool Json,
    string? LogDirectory,
    string? BaselineClone)
{
    private const int RoundsMax = 1000, ParallelMax = 16;

    /// <summary>Whether to measure PostgreSQL beside Patroni instead of virtual IPs.</summary>
    public bool IsPostgres { get; private init; }

    public static string Usage { get; } = $"""
        usage: failover [--rounds N] [--systems A,B] [--rows X,Y] [--parallel N] [--json] [--logs DIR]
               failover --before DIR [--rounds N] [--systems membership-lan,membership-fast] [--rows X,Y] [--logs DIR]
               failover --postgresql [--rounds N] [--json] [--logs DIR]
          systems: {string.Join(", ", FailoverSystem.All.Select(system => system.Name))}
            only when named: {string.Join(", ", FailoverSystem.OptionalSystems.Select(system => system.Name))}
          rows: {string.Join(", ", FailureScenario.All.Select(failure => failure.Name))}
        """;

    /// <summary>Parses the command line. Returns null if it is invalid.</summary>
    public static FailoverBenchmarkOptions? Parse(string[] arguments)
    {
        var isComparison = arguments.Contains("--before");
        var options = isComparison
            ? new FailoverBenchmarkOptions(
                [FailoverSystem.All[0]], FailureScenario.All, BuildComparisonTable.DefaultRounds, 1, Json: false, LogDirectory: null,
                BaselineClone: null)
            : new FailoverBenchmarkOptions(
                FailoverSystem.All, FailureScenario.All, 10, 4, Json: false, LogDirectory: null, BaselineClone: null);
        for (var i = 0; i < arguments.Length; i++)
        {
            if (arguments[i] is "--json" or "--postgresql")
            {
                options = arguments[i] == "--json" ? options with { Json = true } : options with { IsPostgres = true };
                continue;
            }

            if (i + 1 == arguments.Length) return null;
            var (name, value) = (arguments[i], arguments[++i]);
            _ = int.TryParse(value, NumberStyles.None, CultureInfo.InvariantCulture, out var number);
            switch (name)
            {
                case "--rounds" when number is > 0 and <= RoundsMax: options = options with { Rounds = number }; break;
                case "--parallel" when number is > 0 and <= ParallelMax: options = options with { Parallel = number }; break;
                case "--systems"
                    when SelectByName(value, [.. FailoverSystem.All, .. FailoverSystem.OptionalSystems], system => system.Name)
                        is { } systems:
                    options = options with { Systems = systems };
                    break;
                case "--rows" when SelectByName(value, FailureScenario.All, failure => failure.Name) is { } failures:
                    options = options with { Failures = failures };
                    break;
                case "--before" when value.Length > 0: options = options with { BaselineClone = value }; break;
                case "--logs" when value.Length > 0: options = options with { LogDirectory = Path.GetFullPath(value) }; break;
                default: return null;
            }
        }

        if (options.IsPostgres && arguments.Any(static each => each is "--before" or "--systems" or "--rows" or "--parallel")) return null;
        return isComparison && (options.Json || options.Parallel > 1 || options.Systems.Any(system => system is not MembershipSystem))
            ? null
            : options;
    }

    /// <summary>Returns the items named in a comma-separated list, in table order, or null if a name is unknown.</summary>
    private static IReadOnlyList<T>? SelectByName<T>(string names, IReadOnlyList<T> all, Func<T, string> nameOf)
    {
        var wanted = names.Split(',');
        return wanted.All(name => all.Any(one => nameOf(one) == name)) ? [.. all.Where(one => wanted.Contains(nameOf(one)))] : null;
    }
}

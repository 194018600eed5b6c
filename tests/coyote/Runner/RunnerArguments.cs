using System.Globalization;
using Membership.Explorer;

namespace Membership.Exploration;

/// <summary>Reports an invalid command line or regressions file to the user.</summary>
internal sealed class UsageException(string message) : Exception(message);

/// <summary>The runner's parsed command-line arguments.</summary>
internal sealed class RunnerArguments
{
    private static readonly string[] OptionsWithValue =
        ["suite", "iterations", "seconds", "exhaust", "strategy", "seed", "jobs", "steps", "replay", "regressions"];
    private static readonly string[] Flags = ["list", "canary", "shrink", "json", "all-failures", "no-shrink", "help"];

    private const long IterationsDefault = 1000;

    private readonly Dictionary<string, string> _values = [];

    /// <summary>Parses the command line. Returns null for an unknown option, a missing value or --help.</summary>
    public static RunnerArguments? Parse(string[] args)
    {
        var arguments = new RunnerArguments();
        for (var i = 0; i < args.Length; i++)
        {
            var name = args[i].StartsWith("--", StringComparison.Ordinal) ? args[i][2..] : "";
            if (Flags.Contains(name)) arguments._values[name] = "";
            else if (OptionsWithValue.Contains(name) && i + 1 < args.Length) arguments._values[name] = args[++i];
            else return null;
        }
        return arguments.HasOption("help") ? null : arguments;
    }

    public bool HasOption(string name) => _values.ContainsKey(name);

    public string? GetText(string name) => _values.GetValueOrDefault(name);

    public long GetNumber(string name, long defaultValue)
    {
        if (GetText(name) is not { } text) return defaultValue;
        return long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number)
            ? number
            : throw new UsageException($"--{name} {text}: expected a non-negative integer");
    }

    /// <summary>
    /// Returns the suites selected by --suite. Without that option, returns all suites except the canaries, which are meant to fail.
    /// </summary>
    public IReadOnlyList<ExplorationSuite> SelectSuites(IReadOnlyList<ExplorationSuite> known)
    {
        if (GetText("suite") is not { } names) return [.. known.Where(suite => !suite.MustFail)];
        var chosen = new List<ExplorationSuite>();
        foreach (var name in names.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries))
        {
            var matching = known
                .Where(suite => name.EndsWith('*') ? suite.Name.StartsWith(name[..^1], StringComparison.Ordinal) : suite.Name == name)
                .ToList();
            if (matching.Count == 0)
                throw new UsageException(
                    $"--suite {name}: unknown suite. Valid suites: {string.Join(", ", known.Select(suite => suite.Name))}");
            chosen.AddRange(matching.Except(chosen));
        }
        return chosen;
    }

    /// <summary>
    /// Returns whether the suite's exhaustive search must run to completion, regardless of --iterations. It need not with --strategy,
    /// --seconds or a lower --exhaust limit.
    /// </summary>
    public bool MustBeExhausted(ExplorationSuite suite) =>
        suite.IterationsToExhaustMax > 0 && suite.IterationsToExhaustMax <= GetNumber("exhaust", long.MaxValue) && !HasOption("strategy")
        && !HasOption("seconds");

    /// <summary>Returns the suite's options with the command-line overrides applied.</summary>
    public ExploreOptions BuildOptions(ExplorationSuite suite)
    {
        var options = suite.Options;
        var seconds = GetNumber("seconds", 0);
        var iterations = MustBeExhausted(suite)
            ? suite.IterationsToExhaustMax
            : GetNumber("iterations", seconds > 0 ? long.MaxValue / 2 : IterationsDefault);
        return options with
        {
            IterationsMax = iterations,
            TimeMax = seconds > 0 ? TimeSpan.FromSeconds(seconds) : null,
            Seed = (ulong)GetNumber("seed", 1),
            ThreadCount = (int)Math.Clamp(GetNumber("jobs", Environment.ProcessorCount), 1, 1024),
            StepsMax = (int)Math.Min(GetNumber("steps", options.StepsMax), int.MaxValue / 2),
            StopAtFailure = !HasOption("all-failures"),
            ShrinkRunsMax = HasOption("no-shrink") ? 0 : options.ShrinkRunsMax,
            Strategies = SelectStrategies(options.Strategies),
        };
    }

    private IReadOnlyList<StrategySpecification> SelectStrategies(IReadOnlyList<StrategySpecification> defaultValue)
    {
        if (GetText("strategy") is not { } names) return defaultValue;
        return StrategySpecification.Parse(names)
            ?? throw new UsageException(
                $"--strategy {names}: unknown strategy. Valid strategies: random, pctD, pos, delayD, dfs, dfsD, coverage, portfolio, "
                + $"where D is a positive integer");
    }
}

using System.Globalization;

namespace Membership.Exploration;

/// <summary>The command-line runner for the schedule exploration suites.</summary>
internal static class Program
{
    private const int UsageExitCode = 64;

    private const string Help = """
        (no options)                               replay every regression trace, then explore every suite
        --list                                     list the suites and the property that each one checks
        --suite NAME[,NAME]                        run only these suites; NAME may end in *
          --iterations N  --seconds S              limits per suite, whichever is reached first (default 1000 iterations);
                                                   exhaustive searches run to completion unless --seconds or --strategy is given
          --exhaust N                              complete only the exhaustive searches that need at most N iterations
          --strategy X[,X]                         random, pctD, pos, delayD, dfs, dfsD, coverage, portfolio
          --seed B  --jobs J  --all-failures       base seed; number of threads; continue after a failure
          --no-shrink  --steps N                   do not shrink failing traces; override the step bound
          --json                                   print the report as JSON
        --replay "TRACE" --suite NAME [--shrink]   replay one trace step by step; --shrink then minimizes a failing trace
        --canary                                   run the suites with deliberate bugs; each bug must be found, replay and shrink
        --regressions FILE                         read regression traces from FILE instead of the file next to the runner

        Exits 0 only if nothing failed. The last line is "N passed, N failed, N skipped".
        """;

    public static int Main(string[] args)
    {
        if (RunnerArguments.Parse(args) is not { } arguments)
        {
            Console.Error.WriteLine(Help);
            return UsageExitCode;
        }
        var known = SuiteFinder.Find();
        try
        {
            if (arguments.HasOption("list")) return ListSuites(known);
            if (arguments.HasOption("canary")) return new CanaryCheckCommand(arguments).Run(known);
            return arguments.HasOption("replay")
                ? new ReplayTraceCommand(arguments).Run(known)
                : new ExploreSuitesCommand(arguments).Run(known);
        }
        catch (UsageException error)
        {
            Console.Error.WriteLine(error.Message);
            return UsageExitCode;
        }
    }

    private static int ListSuites(IReadOnlyList<Explorer.ExplorationSuite> known)
    {
        foreach (var suite in known)
        {
            Console.WriteLine(
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"{suite.Name}  ({suite.Strategies}, up to {suite.StepsMax} steps{(suite.MustFail ? ", must fail" : "")})"));
            Console.WriteLine($"    {suite.CheckedProperty}");
        }
        return 0;
    }
}

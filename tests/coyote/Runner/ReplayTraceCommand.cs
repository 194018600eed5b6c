using Membership.Explorer;

namespace Membership.Exploration;

/// <summary>
/// Replays one trace and prints each step (--replay). With --shrink, also searches for the smallest trace that causes the same failure.
/// </summary>
internal sealed class ReplayTraceCommand(RunnerArguments arguments)
{
    public int Run(IReadOnlyList<ExplorationSuite> known)
    {
        if (arguments.GetText("suite") is null || arguments.SelectSuites(known) is not [var suite])
            throw new UsageException("--replay requires --suite with exactly one suite");
        // Not null, because this mode runs only with --replay.
        if (!ScheduleTrace.TryParse(arguments.GetText("replay")!, out var trace, out var error))
            throw new UsageException($"--replay: {error}");
        var options = arguments.BuildOptions(suite);
        var explorer = new ScheduleExplorer();
        var result = explorer.Replay(suite.RunIteration, trace, options, Console.WriteLine);
        if (result.Divergence is { } divergence)
            Console.WriteLine($"the trace does not match the test: {divergence}; from there on, the first option was always chosen");
        if (result.Failure is not { } failure)
        {
            Console.WriteLine($"{suite.Name}: no failure in {result.Steps} steps");
            return 0;
        }
        Console.WriteLine($"{suite.Name}: FAILED at step {failure.Step}: {failure.Message}\n{failure.Details}");
        if (arguments.HasOption("shrink")) Shrink(suite, options, failure);
        return 1;
    }

    private static void Shrink(ExplorationSuite suite, ExploreOptions options, IterationFailure failure)
    {
        var shrinker = new TraceShrinker(suite.RunIteration, options, failure);
        var shrunk = shrinker.Shrink();
        Console.WriteLine(
            $"shrank the trace from {failure.Trace.Decisions.Count} to {shrunk.Decisions.Count} choices in {shrinker.RunCount} runs:");
        Console.WriteLine($"--suite {suite.Name} --replay \"{shrunk}\"");
    }
}

using Membership.Explorer;

namespace Membership.Exploration;

/// <summary>
/// Tests the explorer itself (--canary): the deliberate bug in each canary suite must be found, must replay, and must shrink to a short
/// trace.
/// </summary>
internal sealed class CanaryCheckCommand(RunnerArguments arguments)
{
    /// <summary>The maximum length of a shrunk trace. Every canary's bug can be triggered with this many choices.</summary>
    private const int ShrunkTraceLengthMax = 4;

    public int Run(IReadOnlyList<ExplorationSuite> known)
    {
        var explorer = new ScheduleExplorer();
        var (passed, failed) = (0, 0);
        foreach (var suite in known.Where(suite => suite.MustFail))
        {
            var failureReason = FindFailureReason(suite, explorer.Run(suite.RunIteration, arguments.BuildOptions(suite)), out var found);
            Console.WriteLine(
                failureReason is null
                    ? $"ok     {suite.Name}: found the expected failure: {found}"
                    : $"FAILED {suite.Name}: {failureReason}");
            if (failureReason is null) passed++;
            else failed++;
        }
        if (passed + failed == 0) Console.WriteLine("FAILED: no canary suite was found, so failure detection is untested");
        Console.WriteLine($"{passed} passed, {failed} failed, 0 skipped");
        return passed > 0 && failed == 0 ? 0 : 1;
    }

    private static string? FindFailureReason(ExplorationSuite suite, ExploreResult result, out IterationFailure? found)
    {
        found = result.Failures is [var first, ..] ? first : null;
        if (found is null) return $"the deliberate bug was not found in {result.Iterations} iterations: failure detection is broken";
        var shortestTrace = found.Shrunk ?? found.Trace;
        var replay = new ScheduleExplorer().Replay(suite.RunIteration, ScheduleTrace.Parse(shortestTrace.ToString()), suite.Options);
        if (replay.Failure?.Identity != found.Identity) return $"the trace \"{shortestTrace}\" does not reproduce \"{found.Message}\"";
        return shortestTrace.Decisions.Count > ShrunkTraceLengthMax
            ? $"the trace \"{shortestTrace}\" should have been shrunk to at most {ShrunkTraceLengthMax} choices"
            : null;
    }
}

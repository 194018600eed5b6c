using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using Membership.Explorer;

namespace Membership.Exploration;

/// <summary>
/// The runner's default mode: replays each regression trace once, and then explores each selected suite up to the requested limits.
/// </summary>
internal sealed class ExploreSuitesCommand(RunnerArguments arguments)
{
    private static readonly JsonSerializerOptions Indented = new() { WriteIndented = true };

    private readonly JsonArray _reports = [];
    private readonly JsonArray _regressions = [];
    private int _passedCount;
    private int _failedCount;
    private long _iterations;
    private long _schedules;

    public int Run(IReadOnlyList<ExplorationSuite> known)
    {
        var chosen = arguments.SelectSuites(known);
        if (chosen.Count == 0)
            throw new UsageException("no suites found: build the runner together with the suite projects in tests/coyote");
        ReplayRegressions(known, chosen);
        foreach (var suite in chosen) ExploreSuite(suite);
        if (arguments.HasOption("json"))
        {
            Console.WriteLine(
                new JsonObject
                {
                    ["passed"] = _passedCount,
                    ["failed"] = _failedCount,
                    ["skipped"] = 0,
                    ["regressions"] = _regressions,
                    ["suites"] = _reports,
                }.ToJsonString(Indented));
            return _failedCount > 0 ? 1 : 0;
        }
        Console.WriteLine(
            string.Create(
                CultureInfo.InvariantCulture, $"{chosen.Count} suites, {_iterations} iterations, {_schedules} distinct schedules"));
        Console.WriteLine($"{_passedCount} passed, {_failedCount} failed, 0 skipped");
        return _failedCount > 0 ? 1 : 0;
    }

    private void ExploreSuite(ExplorationSuite suite)
    {
        var options = arguments.BuildOptions(suite);
        var result = new ScheduleExplorer().Run(suite.RunIteration, options);
        _iterations += result.Iterations;
        _schedules += result.DistinctSchedules;
        var failureReason = FindFailureReason(suite, result);
        if (failureReason is null) _passedCount++;
        else _failedCount++;

        var report = JsonNode.Parse(result.ToJson())!.AsObject(); // ToJson always produces a JSON object
        report["suite"] = suite.Name;
        report["complaint"] = failureReason;
        _reports.Add(report);
        PrintUnlessJson($"{(failureReason is null ? "ok    " : "FAILED")} {suite.Name}: {result}");
        if (failureReason is null) return;
        PrintUnlessJson($"       {failureReason}");
        foreach (var failure in result.Failures)
        {
            PrintUnlessJson(
                $"       replay: --suite {suite.Name} --replay "
                + $"\"{failure.Shrunk ?? failure.Trace}\"{(arguments.GetText("steps") is { } steps ? $" --steps {steps}" : "")}");
            if (failure.Shrunk is not null)
                PrintUnlessJson($"       original trace ({failure.Trace.Decisions.Count} choices): \"{failure.Trace}\"");
            PrintUnlessJson(Indent(failure.Details));
        }
    }

    /// <summary>Returns the reason why the suite failed, or null if it passed.</summary>
    private string? FindFailureReason(ExplorationSuite suite, ExploreResult result)
    {
        if (result.Failures.Count > 0)
            return $"{result.Failures.Count} distinct failures; the suite's property is: {suite.CheckedProperty}";
        if (result.Iterations > 0 && result.CutOff == result.Iterations)
            return $"the step bound cut off all {result.Iterations} iterations, so none reached its final checks";
        if (!arguments.MustBeExhausted(suite) || result.Search is not { } search) return null;
        if (!search.IsExhausted) return $"the exhaustive search did not finish within {suite.IterationsToExhaustMax} iterations";
        return search is { IsComplete: false, DelaysMax: 0 }
            ? $"the search must be exhaustive, but the step bound cut off {search.CutOff} iterations"
            : null;
    }

    private void ReplayRegressions(IReadOnlyList<ExplorationSuite> known, IReadOnlyList<ExplorationSuite> chosen)
    {
        foreach (var (name, trace) in RegressionTraceFile.Read(arguments.GetText("regressions")))
        {
            if (known.FirstOrDefault(suite => suite.Name == name) is not { } suite)
            {
                _failedCount++;
                ReportRegressionFailure($"FAILED regression of {name}: unknown suite");
                continue;
            }
            if (!chosen.Contains(suite)) continue;
            var result = new ScheduleExplorer().Replay(suite.RunIteration, trace, arguments.BuildOptions(suite));
            if (result.Failure is { } failure)
            {
                _failedCount++;
                ReportRegressionFailure(
                    $"FAILED regression of {name}: {failure.Message}; --suite {name} --replay \"{trace}\"\n{Indent(failure.Details)}");
            }
            else if (result.Divergence is { } divergence)
            {
                _failedCount++;
                ReportRegressionFailure(
                    $"FAILED regression of {name}: the trace no longer matches the suite ({divergence}), so it checks nothing. "
                    + $"Record a new trace or delete the line. \"{trace}\"");
            }
            else
            {
                _passedCount++;
            }
        }
    }

    private void ReportRegressionFailure(string line)
    {
        _regressions.Add(line);
        PrintUnlessJson(line);
    }

    private void PrintUnlessJson(string line)
    {
        if (!arguments.HasOption("json")) Console.WriteLine(line);
    }

    private static string Indent(string text) => string.Join('\n', text.Split('\n').Select(line => "       | " + line.TrimEnd()));
}

using Membership.Exploration;

namespace Membership.Explorer.Tests;

/// <summary>Tests the command-line runner: which suites it runs, its output and its exit code.</summary>
[Collection("console")]
public sealed class RunnerTests : IDisposable
{
    private static readonly ExplorationSuite CorrectSuite = new()
    {
        Name = "sound",
        CheckedProperty = "Nothing ever fails.",
        RunIteration = ExplorerTestModels.IndependentActors(2, 3, reportsStates: true),
    };

    private static readonly ExplorationSuite BrokenSuite = new()
    {
        Name = "broken",
        CheckedProperty = "Two increments leave 2 in the register.",
        RunIteration = ExplorerTestModels.LostUpdate(2, reportsStates: true),
    };

    private readonly string _regressions = Path.GetTempFileName();
    private readonly TextWriter _console = Console.Out;
    private readonly StringWriter _output = new();

    public RunnerTests() => Console.SetOut(_output);

    public void Dispose()
    {
        Console.SetOut(_console);
        File.Delete(_regressions);
    }

    [Fact]
    public void Run_without_failures_exits_with_zero()
    {
        Assert.Equal(0, RunCampaign([CorrectSuite]));
        Assert.EndsWith("1 passed, 0 failed, 0 skipped", _output.ToString().TrimEnd(), StringComparison.Ordinal);
    }

    [Fact]
    public void Failure_is_printed_with_the_arguments_that_replay_it()
    {
        Assert.Equal(1, RunCampaign([CorrectSuite, BrokenSuite]));
        Assert.Contains("replay: --suite broken --replay \"s1\"", _output.ToString(), StringComparison.Ordinal);
        Assert.EndsWith("1 passed, 1 failed, 0 skipped", _output.ToString().TrimEnd(), StringComparison.Ordinal);
    }

    [Fact]
    public void Json_option_prints_only_the_json_report()
    {
        File.WriteAllText(_regressions, "sound i4\n");

        Assert.Equal(1, RunCampaign([CorrectSuite, BrokenSuite], "--json"));

        using var json = System.Text.Json.JsonDocument.Parse(_output.ToString());
        // The broken suite, and the regression trace that no longer matches.
        Assert.Equal(2, json.RootElement.GetProperty("failed").GetInt32());
        Assert.Equal("sound", json.RootElement.GetProperty("suites")[0].GetProperty("suite").GetString());
        Assert.Equal("s1", json.RootElement.GetProperty("suites")[1].GetProperty("failures")[0].GetProperty("shrunk").GetString());
        Assert.Contains("no longer matches", json.RootElement.GetProperty("regressions")[0].GetString(), StringComparison.Ordinal);
    }

    [Fact]
    public void Replay_exits_with_one_on_failure_and_with_zero_on_success()
    {
        Assert.Equal(
            1,
            new ReplayTraceCommand(ParseArguments("--suite", "broken", "--replay", "s1 s0 s1 s0", "--shrink"))
                .Run([CorrectSuite, BrokenSuite]));
        Assert.Contains("--suite broken --replay \"s1\"", _output.ToString(), StringComparison.Ordinal);
        Assert.Equal(0, new ReplayTraceCommand(ParseArguments("--suite", "broken", "--replay", "-")).Run([CorrectSuite, BrokenSuite]));
    }

    [Fact]
    public void Regression_traces_are_replayed_in_every_run()
    {
        File.WriteAllText(_regressions, "# once lost an update\nbroken s1   # mended\n");

        Assert.Equal(1, RunCampaign([BrokenSuite], "--strategy", "delay1", "--iterations", "1"));
        Assert.Contains("FAILED regression of broken", _output.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public void Regression_trace_fails_if_its_suite_is_unknown_or_no_longer_matches()
    {
        File.WriteAllText(_regressions, "gone s1\n");
        Assert.Equal(1, RunCampaign([CorrectSuite]));

        File.WriteAllText(_regressions, "sound i4\n");
        Assert.Equal(1, RunCampaign([CorrectSuite]));
        Assert.EndsWith("1 passed, 1 failed, 0 skipped", _output.ToString().TrimEnd(), StringComparison.Ordinal);
    }

    [Fact]
    public void Exhaustive_search_fails_if_it_exceeds_its_declared_iterations()
    {
        var suite = CorrectSuite with { Strategies = "dfs", IterationsToExhaustMax = 5 };

        Assert.Equal(1, RunCampaign([suite]));
        // The search exceeds --exhaust, so it need not finish.
        Assert.Equal(0, RunCampaign([suite], "--exhaust", "4", "--iterations", "5"));
        Assert.Equal(1, RunCampaign([suite], "--exhaust", "5"));
        Assert.Equal(0, RunCampaign([suite with { IterationsToExhaustMax = 100 }]));
    }

    [Fact]
    public void Exhaustive_search_fails_if_the_step_bound_cuts_it_off()
    {
        var withoutStates = CorrectSuite with
        {
            RunIteration = ExplorerTestModels.IndependentActors(2, 3, reportsStates: false),
            Strategies = "dfs",
            IterationsToExhaustMax = 100,
        };

        Assert.Equal(0, RunCampaign([withoutStates]));
        Assert.Equal(1, RunCampaign([withoutStates with { RunIteration = ShortOrLongRun, StepsMax = 4 }]));
        Assert.Contains("but the step bound cut off", _output.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public void Suite_fails_if_the_step_bound_cuts_off_every_iteration()
    {
        Assert.Equal(1, RunCampaign([CorrectSuite with { StepsMax = 3 }]));
        Assert.Contains("none reached its final checks", _output.ToString(), StringComparison.Ordinal);
        Assert.Equal(0, RunCampaign([CorrectSuite with { RunIteration = ShortOrLongRun, StepsMax = 4 }]));
    }

    /// <summary>A model that takes either 2 or 6 steps, depending on a boolean choice.</summary>
    private static void ShortOrLongRun(IExploration exploration)
    {
        for (var steps = exploration.NextBoolean() ? 6 : 2; steps > 0; steps--) exploration.PickNext([0, 1]);
    }

    [Fact]
    public void Canary_run_passes_only_if_canaries_exist_and_all_their_bugs_are_found()
    {
        var canaries = new ExplorerCanarySuites().All.ToList();
        Assert.Equal(0, new CanaryCheckCommand(ParseArguments()).Run(canaries));

        Assert.Equal(1, new CanaryCheckCommand(ParseArguments()).Run([CorrectSuite with { MustFail = true }]));
        Assert.Equal(1, new CanaryCheckCommand(ParseArguments()).Run([CorrectSuite]));
    }

    [Fact]
    public void Invalid_command_line_arguments_are_rejected_with_an_explanation()
    {
        Assert.Null(RunnerArguments.Parse(["--fast"]));
        Assert.Null(RunnerArguments.Parse(["--suite"]));
        Assert.Contains(
            "unknown suite", Assert.Throws<UsageException>(() => RunCampaign([CorrectSuite], "--suite", "other")).Message,
            StringComparison.Ordinal);
        Assert.Contains(
            "non-negative integer", Assert.Throws<UsageException>(() => RunCampaign([CorrectSuite], "--iterations", "many")).Message,
            StringComparison.Ordinal);
        Assert.Contains(
            "Valid strategies: random", Assert.Throws<UsageException>(() => RunCampaign([CorrectSuite], "--strategy", "fast")).Message,
            StringComparison.Ordinal);
        File.WriteAllText(_regressions, "sound x4\n");
        Assert.Contains(
            ":1: element 1", Assert.Throws<UsageException>(() => RunCampaign([CorrectSuite])).Message, StringComparison.Ordinal);
    }

    private int RunCampaign(IReadOnlyList<ExplorationSuite> suites, params string[] args) =>
        new ExploreSuitesCommand(ParseArguments([.. args, "--regressions", _regressions])).Run(suites);

    // This file passes only valid options here.
    private static RunnerArguments ParseArguments(params string[] args) => RunnerArguments.Parse(args)!;
}

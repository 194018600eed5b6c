using Microsoft.Coyote.Logging;
using Microsoft.Coyote.SystematicTesting;
using CoyoteConfiguration = Microsoft.Coyote.Configuration;

namespace Membership.Partitions.Engine;

/// <summary>One run of Coyote's engine, which stops at the first bug. The trace and the history are of the last iteration.</summary>
internal sealed record CoyoteRun(int Iterations, long Steps, string? Bug, string Trace, History History)
{
    public const string EndedEarly = "an iteration ended early. In a replay, the trace does not fit this test or this code.";

    /// <summary>Prioritization may starve an actor for so many steps, and then schedules fairly.</summary>
    private const uint UnfairSteps = 20_000;

    public static CoyoteConfiguration Configure(uint stepsMax = 300_000) => CoyoteConfiguration.Create()
        .WithMaxSchedulingSteps(Math.Min(UnfairSteps, stepsMax), stepsMax)
        .WithFailureOnMaxStepsBoundEnabled()
        .WithLivenessTemperatureThreshold(int.MaxValue)   // recovery has a limit in virtual time instead
        .WithPartiallyControlledConcurrencyAllowed(false)
        .WithSystematicFuzzingFallbackEnabled(false)
        .WithDeadlockTimeout(int.MaxValue)   // this is wall-clock time, which a busy host can exceed
        .WithTraceAnalysisEnabled(false)
        .WithTelemetryEnabled(false);

    public static CoyoteRun Execute(Topology topology, CoyoteConfiguration configuration)
    {
        var (iterations, history) = (0, new History());
        using var logger = new TextWriterLogger(TextWriter.Null, VerbosityLevel.None);
        using var engine = TestingEngine.Create(configuration, (IActorRuntime runtime) =>
        {
            (iterations, history) = (iterations + 1, new History());
            RemoveTextLog(runtime);
            new TestCluster(runtime, topology, history).Start();
        });
        engine.SetLogger(logger);
        string? incomplete = null;
        engine.RegisterEndIterationCallBack(_ => incomplete ??= history.IsComplete ? null : EndedEarly);
        engine.Run();
        var report = engine.TestReport;
        return new CoyoteRun(
            iterations, report.TotalExploredFairSteps + report.TotalExploredUnfairSteps,
            report.BugReports.Concat(report.InternalErrors).FirstOrDefault() ?? incomplete, engine.ReproducibleTrace, history);
    }

    /// <summary>Coyote formats a log line for each event, which slows the search. Registering a formatter replaces its own.</summary>
    private static void RemoveTextLog(IActorRuntime runtime)
    {
        var formatter = new ActorRuntimeLogTextFormatter();
        runtime.RegisterLog(formatter);
        runtime.RemoveLog(formatter);
    }
}

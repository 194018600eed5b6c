using System.Diagnostics;
using Microsoft.Coyote;
using Microsoft.Coyote.Logging;
using Microsoft.Coyote.SystematicTesting;

namespace Membership.Explorer.Coyote;

/// <summary>
/// Runs schedule tests on Microsoft Coyote. Coyote's engine drives the iterations and supplies all randomness, from which the project's
/// strategies make their choices.
/// </summary>
/// <remarks>
/// An iteration depends only on Coyote's random generator, so Coyote's own traces can replay it. Nothing carries over between iterations,
/// so coverage-guided search becomes a random walk and depth-first search is replaced by sampling. The explorer uses one thread, because
/// Coyote has global state. It runs the iterations in batches, because Coyote keeps each run's path in memory.
/// </remarks>
public sealed class CoyoteExplorer : IExplorer
{
    /// <summary>The maximum number of iterations that one Coyote engine runs.</summary>
    private const uint BatchIterationsMax = 500;

    /// <summary>
    /// The factor by which Coyote's step bounds exceed the explorer's. Coyote's bounds catch what the explorer's step bound cannot: a test
    /// that makes data choices forever.
    /// </summary>
    private const long StepBoundFactor = 16;

    /// <summary>
    /// Coyote's deadlock timeout in wall-clock milliseconds, after which it abandons an iteration that takes no step. The timeout is
    /// effectively disabled, because a busy host can exceed any value. Hangs are detected by counting steps.
    /// </summary>
    private const uint DeadlockTimeoutMs = int.MaxValue;

    private readonly ScheduleExplorer _scheduleExplorer = new();

    /// <inheritdoc/>
    public string Name => "coyote";

    /// <inheritdoc/>
    public ExploreResult Run(Action<IExploration> test, ExploreOptions options)
    {
        var started = Stopwatch.GetTimestamp();
        bool IsTimeOver() =>
            options.Cancellation.IsCancellationRequested || (options.TimeMax is { } limit && Stopwatch.GetElapsedTime(started) >= limit);
        var campaign = new CoyoteIterationRunner(test, options, IsTimeOver);
        while (campaign.IterationCount < options.IterationsMax && !IsTimeOver() && !(options.StopAtFailure && campaign.HasFailed))
        {
            var before = campaign.IterationCount;
            var batchSize = (uint)Math.Min(BatchIterationsMax, options.IterationsMax - campaign.IterationCount);
            using var engine = TestingEngine.Create(
                Configure(options, (uint)(options.Seed + (ulong)campaign.IterationCount)).WithTestingIterations(batchSize),
                campaign.RunIteration);
            engine.SetLogger(CreateSilentLogger());
            engine.Run();
            campaign.CrossCheckFailures(engine.TestReport.BugReports, () => Replay(test, options, engine.ReproducibleTrace));
            if (campaign.IterationCount == before) break;
        }
        return campaign.BuildResult(
            Name, Stopwatch.GetElapsedTime(started), failure => _scheduleExplorer.VerifyAndShrink(test, options, failure));
    }

    /// <summary>Replays a trace with the project's own explorer. All choices are known, so Coyote is not needed.</summary>
    public ReplayResult Replay(Action<IExploration> test, ScheduleTrace trace, ExploreOptions options, Action<string>? log = null) =>
        _scheduleExplorer.Replay(test, trace, options, log);

    /// <summary>Replays a failure from Coyote's own trace format.</summary>
    /// <returns>The identity of the failure in the replay, or null if the replay passed.</returns>
    private static string? Replay(Action<IExploration> test, ExploreOptions options, string trace)
    {
        var replayCampaign = new CoyoteIterationRunner(test, options, () => false);
        using var engine = TestingEngine.Create(Configure(options, 0).WithReproducibleTrace(trace), replayCampaign.RunIteration);
        engine.SetLogger(CreateSilentLogger());
        engine.Run();
        return replayCampaign.FirstFailureIdentity;
    }

    /// <summary>
    /// Creates a logger that discards Coyote's output, because the exploration's result already contains that information.
    /// </summary>
    private static TextWriterLogger CreateSilentLogger() => new(TextWriter.Null, VerbosityLevel.Error);

    private static Configuration Configure(ExploreOptions options, uint seed)
    {
        var steps = (uint)Math.Min(uint.MaxValue / 2, StepBoundFactor * (options.StepsMax + (long)options.LivenessStepsMax));
        return Configuration.Create()
            .WithRandomStrategy()
            .WithRandomGeneratorSeed(seed)
            .WithMaxSchedulingSteps(steps)
            .WithLivenessTemperatureThreshold(steps / 2)
            .WithTestIterationsRunToCompletion(!options.StopAtFailure)
            .WithDeadlockTimeout(DeadlockTimeoutMs)
            .WithPotentialDeadlocksReportedAsBugs(false)
            .WithPartiallyControlledConcurrencyAllowed()
            .WithTelemetryEnabled(false);
    }
}

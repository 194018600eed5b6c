namespace Membership.Explorer;

/// <summary>Runs a test repeatedly with different choices, until an iteration fails or a limit is reached.</summary>
public interface IExplorer
{
    /// <summary>The back end's name in reports and on the command line.</summary>
    string Name { get; }

    /// <summary>Explores the schedules of a test.</summary>
    /// <param name="test">
    /// The test, which must be deterministic given its choices. Several threads may call it concurrently, each running one iteration at a
    /// time.
    /// </param>
    /// <param name="options">The limits, the seed and the strategies.</param>
    ExploreResult Run(Action<IExploration> test, ExploreOptions options);

    /// <summary>Runs the test once with the choices of a trace.</summary>
    /// <param name="test">The test; see <see cref="Run"/>.</param>
    /// <param name="trace">The choices to make. After the trace ends or stops matching the test, the first option is always chosen.</param>
    /// <param name="options">The step bound and the liveness bound.</param>
    /// <param name="log">Receives each line that the test logs.</param>
    ReplayResult Replay(Action<IExploration> test, ScheduleTrace trace, ExploreOptions options, Action<string>? log = null);
}

/// <summary>The result of replaying a trace.</summary>
/// <param name="Failure">The failure, or null if the run passed.</param>
/// <param name="Steps">The number of schedule choices that were made.</param>
/// <param name="Divergence">Describes where and why the test diverged from the trace, or null if it did not.</param>
public sealed record ReplayResult(IterationFailure? Failure, int Steps, string? Divergence);

using Membership.Invariants;
using Membership.Links;
using Membership.Simulation.Plans;
using Membership.Simulation.Restarts;
using Membership.Virtual;

namespace Membership.Simulation.Runs;

/// <summary>The outcome and the statistics of one run.</summary>
/// <param name="Plan">The settings and steps that the run has used. Replaying them repeats it.</param>
/// <param name="Violation">The first violation, or null.</param>
/// <param name="IsVoid">The run has ended early, in a state that no guarantee covers.</param>
/// <param name="Outcome">See <see cref="SimulationRun.Outcome"/>.</param>
internal sealed record RunResult(
    Plan Plan, Violation? Violation, bool IsVoid, ulong TraceHash, TimeSpan Simulated, int Views, IReadOnlyList<Exemption> Exemptions,
    string? Outcome, Ending? Ending)
{
    private const int StackFramesShown = 6;

    /// <summary>Converts an exception into a violation. A node must never throw, whatever it receives from the network.</summary>
    public static Violation ToViolation(Exception thrown) => thrown switch
    {
        InvariantBrokenException broken => new Violation(broken.Id, $"a node stopped: {broken.Message}", GetTopStackFrames(broken)),
        InvariantViolationException broken => new Violation(broken.Id, broken.Message, []),
        LivelockException => new Violation("livelock", thrown.Message, GetTopStackFrames(thrown)),
        _ => new Violation("exception", thrown.Message, [thrown.GetType().Name, .. GetTopStackFrames(thrown)]),
    };

    private static string[] GetTopStackFrames(Exception thrown) =>
        [.. (thrown.StackTrace ?? "").Split('\n').Take(StackFramesShown).Select(line => line.Split(" in ")[0].Trim())];
}

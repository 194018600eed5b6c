using Membership.Explorer.Strategies;

namespace Membership.Explorer;

/// <summary>
/// Checks that a test is deterministic, by repeating a passed iteration with the same choices and comparing the two runs.
/// </summary>
internal static class DeterminismCheck
{
    /// <returns>A description of the difference, or null if both runs were the same.</returns>
    public static string? FindDifference(
        Action<IExploration> test, ExploreOptions options, RecordedChoice[] decisions, ulong stateSequenceHash, TracePlayer player)
    {
        var exploration = new IterationExecutor(options.StepsMax, options.LivenessStepsMax, null);
        player.Load(decisions, isLoose: false);
        var second = exploration.Run(test, player, TracePlayer.SeedAfterEnd);
        if (player.Divergence is { } divergence) return $"in a second run with the same choices, {divergence}";
        if (second.HasFailed && second.Kind != FailureKind.Liveness)
            return $"it passed once, but a second run with the same choices failed: {second.FailureMessage}";
        if (second.StateSequenceHash != stateSequenceHash) return "a second run with the same choices reported different states";
        return null;
    }
}

namespace Membership.Daemon.Problems;

/// <summary>Reports the new health checks that do not pass on this node.</summary>
internal static class CheckTrialProblems
{
    public static IEnumerable<Problem> Detect(ProblemFacts facts) => facts.FailedCheckTrials.Select(failed => new Problem(
        ProblemKind.NewCheckFails, failed.Name,
        $"The new health check of {failed.Name} has not passed on {facts.Self.Name}: {failed.Reason}. "
        + "It takes effect only when it passes, and any previous check stays until then.",
        "Correct the check, or repair the service.")
    { IsObservedLocally = true });
}

namespace Membership.Daemon.Problems;

/// <summary>Detects the receivers to which this node cannot deliver alerts.</summary>
internal static class AlertProblems
{
    public static IEnumerable<Problem> Detect(ProblemFacts facts) => facts.AlertFailures.Select(failure => new Problem(
        ProblemKind.AlertFailing, failure.Key, $"{facts.Self.Name} cannot send alerts to {failure.Key}: {failure.Value}.",
        "Repair the receiver or its settings, then send a test.")
    { SuggestedCommand = $"mbr alert test {failure.Key}", NodeToRunCommandOn = facts.Self.Name, IsObservedLocally = true });
}

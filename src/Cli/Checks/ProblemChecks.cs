using Membership.Cli.Problems;
using Membership.V1;

namespace Membership.Cli.Checks;

/// <summary>Reduces the daemon's problem list to one health check result. Hidden problems do not affect the state. Has no side effects.</summary>
internal static class ProblemChecks
{
    /// <summary>The maximum number of problems quoted in the message. The rest are only counted.</summary>
    public const int SentencesMax = 3;

    /// <summary>Checks the problem list. The result is critical at <paramref name="critical"/> problems or more or, without that threshold, if any problem is critical. It is a warning at <paramref name="warning"/> problems or more. Notes appear in the metrics but do not affect the state.</summary>
    public static CheckResult Of(GetStatusResponse status, long warning, long? critical)
    {
        var problems = ProblemList.Of(status);
        var felt = problems.Felt.Where(static problem => problem.Level != ProblemLevel.Note).ToList();
        var grave = felt.Count(static problem => problem.Level != ProblemLevel.Warning);
        var isCritical = critical is { } limit ? felt.Count >= limit && felt.Count > 0 : grave > 0;
        var state = isCritical ? CheckState.Critical : felt.Count >= warning && felt.Count > 0 ? CheckState.Warning : CheckState.Ok;
        var sentences = felt.Count == 0 ? "no problems" : string.Join(" ", felt.Take(SentencesMax).Select(static problem => problem.Text)) + (felt.Count > SentencesMax ? $" And {felt.Count - SentencesMax} more." : "");
        var hidden = problems.Hidden.Count();
        return new CheckResult("problems", state, hidden > 0 ? $"{sentences} ({hidden} hidden)" : sentences,
            [("problems", felt.Count), ("critical", grave), ("hidden", hidden)],
            [
                new CheckValue("problems", "Number of cluster problems, excluding notes and hidden problems.", felt.Count),
                .. problems.All.Select(static problem => new CheckValue("problem", "1 for each current problem, 0 while it is hidden.", problem.HiddenMs > 0 ? 0 : 1, ("id", problem.Id), ("level", Run.Words.Of(problem.Level)))),
            ]);
    }
}

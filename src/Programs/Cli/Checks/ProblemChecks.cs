using Membership.Cli.Problems;
using Membership.V1;

namespace Membership.Cli.Checks;

/// <summary>
/// Reduces the daemon's problem list to one health check result. Hidden problems do not affect the state. Has no side effects.
/// </summary>
internal static class ProblemChecks
{
    /// <summary>The maximum number of problems quoted in the message. The rest are only counted.</summary>
    public const int ListedProblemsMax = 3;

    /// <summary>
    /// Checks the problem list. The result is critical at <paramref name="critical"/> problems or more or, without that threshold, if any
    /// problem is critical. It is a warning at <paramref name="warning"/> problems or more. Notes appear in the metrics but do not affect
    /// the state.
    /// </summary>
    public static CheckResult Evaluate(GetStatusResponse status, long warning, long? critical)
    {
        var problems = ProblemList.FromStatus(status);
        var counted = problems.Visible.Where(static problem => problem.Level != ProblemLevel.Note).ToList();
        var (count, criticalCount) = (Count(counted), Count(counted.Where(static problem => problem.Level != ProblemLevel.Warning)));
        var isCritical = critical is { } limit ? count >= limit && count > 0 : criticalCount > 0;
        var state = isCritical ? CheckState.Critical : count >= warning && count > 0 ? CheckState.Warning : CheckState.Ok;
        var message = counted.Count == 0
            ? "no problems"
            : string.Join(" ", counted.Take(ListedProblemsMax).Select(static problem => problem.Text))
                + (counted.Count > ListedProblemsMax ? $" And {counted.Count - ListedProblemsMax} more." : "");
        var hiddenCount = problems.Hidden.Count();
        var listedIds = problems.All.Select(static problem => problem.Id).ToHashSet();
        return new CheckResult("problems", state, hiddenCount > 0 ? $"{message} ({hiddenCount} hidden)" : message,
            [("problems", count), ("critical", criticalCount), ("hidden", hiddenCount)],
            [
                new CheckMetric("problems", "Number of cluster problems, excluding notes and hidden problems.", count),
                .. problems.All.SelectMany(problem => problem.MergedIds.Except(listedIds).Prepend(problem.Id).Select(id =>
                    new CheckMetric(
                        "problem", "1 for each current problem, 0 while it is hidden.", problem.HiddenMs > 0 ? 0 : 1, ("id", id),
                        ("level", Run.KebabCaseEnumNames.Format(problem.Level))))),
            ]);
    }

    /// <summary>Each resource that is down counts towards a threshold, also if it is shown together with others.</summary>
    private static int Count(IEnumerable<Problem> problems) => problems.Sum(static problem => Math.Max(problem.MergedIds.Count, 1));
}

using Membership.V1;

namespace Membership.Daemon.Problems;

/// <summary>Merges the problems of resources that have one cause, such as the members of a group, for display.</summary>
internal static class OutageMerger
{
    /// <summary>Returns the list with one problem for each cause. That is the cause's own problem, if it has one.</summary>
    /// <param name="rootCauses">The values of <see cref="Problem.RootCause"/>, by problem id.</param>
    public static IReadOnlyList<V1.Problem> Merge(IReadOnlyList<V1.Problem> problems, IReadOnlyDictionary<string, string> rootCauses) =>
    [
        .. problems
            .GroupBy(problem => (
                Cause: rootCauses.GetValueOrDefault(problem.Id, problem.Id), IsNote: problem.Level == ProblemLevel.Note,
                problem.HiddenMs > 0))
            .Select(static same => Combine(
                [.. same.OrderBy(each => each.About != same.Key.Cause).ThenBy(static each => each.Id, StringComparer.Ordinal)])),
    ];

    private static V1.Problem Combine(List<V1.Problem> same) => same.Count == 1 ? same[0] : new V1.Problem(same[0])
    {
        Level = same.Max(static each => each.Level),
        Text = $"{same[0].Text} This also affects {NameListFormatter.Join([.. same.Skip(1).Select(static each => each.About)])}.",
        MergedIds = { same.Select(static each => each.Id) },
    };
}

using Membership.V1;

namespace Membership.Daemon.Problems;

/// <summary>Marks the problems of resources that have one cause, such as the members of a group, so that they are shown once.</summary>
internal static class OutageMerger
{
    /// <summary>Returns all problems. The cause's own problem, or else the first, names the others and comes before them.</summary>
    /// <param name="rootCauses">The values of <see cref="Problem.RootCause"/>, by problem id.</param>
    public static IReadOnlyList<V1.Problem> Merge(IReadOnlyList<V1.Problem> problems, IReadOnlyDictionary<string, string> rootCauses) =>
    [
        .. from problem in problems
           let cause = rootCauses.GetValueOrDefault(problem.Id, problem.Id)
           group problem by (Cause: cause, IsNote: problem.Level == ProblemLevel.Note, IsHidden: problem.HiddenMs > 0) into same
           from merged in Combine([.. same.OrderBy(each => each.About != same.Key.Cause).ThenBy(each => each.Id, StringComparer.Ordinal)])
           select merged,
    ];

    private static List<V1.Problem> Combine(List<V1.Problem> same) => same.Count == 1 ? same :
    [
        new V1.Problem(same[0])
        {
            Level = same.Max(static each => each.Level),
            Text = $"{same[0].Text} This also affects {NameListFormatter.Join([.. same.Skip(1).Select(static each => each.About)])}.",
            MergedIds = { same.Select(static each => each.Id) },
        },
        .. same.Skip(1).Select(each => new V1.Problem(each) { ShownWith = same[0].Id }),
    ];
}

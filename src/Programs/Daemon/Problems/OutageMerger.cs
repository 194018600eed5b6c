using Membership.V1;

namespace Membership.Daemon.Problems;

/// <summary>Marks the problems of resources that have one cause, such as the members of a group, so that they are shown once.</summary>
/// <remarks>The id of the problem that is shown names the incident in alerts, so all releases must choose the same one.</remarks>
internal static class OutageMerger
{
    /// <summary>Returns all problems. The cause's own problem, or else the first, names the others and comes before them.</summary>
    /// <param name="detected">The problems that this node has detected, by id.</param>
    public static IReadOnlyList<V1.Problem> Merge(IReadOnlyList<V1.Problem> problems, IReadOnlyDictionary<string, Problem> detected) =>
    [
        .. from problem in problems
           let cause = detected.GetValueOrDefault(problem.Id)?.RootCause ?? problem.Id
           let isHold = ProblemKind.ResourceOnHold.Matches(problem.Id)
           group problem by (Cause: cause, isHold, IsNote: problem.Level == ProblemLevel.Note, IsHidden: problem.HiddenMs > 0) into same
           let ordered = same.OrderBy(each => each.About != same.Key.Cause).ThenBy(static each => each.Id, StringComparer.Ordinal)
           from merged in Combine([.. ordered], detected)
           select merged,
    ];

    private static List<V1.Problem> Combine(
        List<V1.Problem> same, IReadOnlyDictionary<string, Problem> detected) => same.Count == 1 ? same :
    [
        new V1.Problem(same[0])
        {
            Level = same.Max(static each => each.Level),
            Text = Describe(
                same[0], [.. same.OrderBy(each => detected.GetValueOrDefault(each.Id)?.ReachedAs ?? ReachedServices.Role.Notification)]),
            MergedIds = { same.Select(static each => each.Id) },
        },
        .. same.Skip(1).Select(each => new V1.Problem(each) { ShownWith = same[0].Id }),
    ];

    /// <summary>The text begins with the service that users reach, even if the cause lies beneath it.</summary>
    private static string Describe(V1.Problem cause, List<V1.Problem> byProminence)
    {
        var first = byProminence[0];
        var isCertain = first.Outlook?.Kind != OutlookKind.Idle && !ProblemKind.ResourceUnknown.Matches(first.Id);
        var opening = first.Id == cause.Id ? "" : $"{first.About} {(isCertain ? "is not" : "may not be")} serving. ";
        var others = byProminence.Skip(1).Where(each => each.Id != cause.Id).Select(static each => each.About).ToList();
        return $"{opening}{cause.Text}{(others.Count > 0 ? $" This also affects {NameListFormatter.Join(others)}." : "")}";
    }
}

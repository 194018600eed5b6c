using Membership.V1;

namespace Membership.Client;

/// <summary>A problem that the cluster has detected, with a suggested next step.</summary>
/// <param name="Id">
/// The problem's kind and subject, for example <c>node-lost:n2</c>. Stable while the problem lasts, even if the text changes.
/// </param>
/// <param name="Level">The severity of the problem.</param>
/// <param name="About">The name of the affected node, link, resource or client.</param>
/// <param name="Text">One sentence that describes the problem and names the node.</param>
/// <param name="Next">One sentence that describes what to do, or what will happen automatically.</param>
/// <param name="Command">The shell command for the next step, or empty if there is none.</param>
/// <param name="On">The name of the node on which to run the command, or empty if any node will do.</param>
/// <param name="Lasted">How long the problem has lasted.</param>
/// <param name="HiddenFor">How much longer an operator has hidden (silenced) the problem, or zero if it is not hidden.</param>
public sealed record ClusterProblem(
    string Id,
    ClusterProblemLevel Level,
    string About,
    string Text,
    string Next,
    string Command,
    string On,
    TimeSpan Lasted,
    TimeSpan HiddenFor)
{
    /// <summary>Whether an operator has temporarily hidden (silenced) the problem.</summary>
    public bool IsHidden => HiddenFor > TimeSpan.Zero;

    /// <summary>For an outage or a lack of quorum, the deadline or the remedies. Null otherwise.</summary>
    public ClusterOutlook? Outlook { get; init; }

    /// <summary>The id of the problem that stands for this one, because both have one cause. Empty if there is none.</summary>
    public string ShownWith { get; init; } = "";

    internal static ClusterProblem FromProto(Problem problem) => new(
        problem.Id, MapLevel(problem.Level), problem.About, problem.Text, problem.Next, problem.Command, problem.On,
        TimeSpan.FromMilliseconds(problem.SinceMs), TimeSpan.FromMilliseconds(problem.HiddenMs))
    { Outlook = ClusterOutlook.FromProto(problem.Outlook), ShownWith = problem.ShownWith };

    // Treat an unknown level from a newer daemon as critical: for anything less severe, it would have used a known level.
    private static ClusterProblemLevel MapLevel(ProblemLevel level) => level switch
    {
        ProblemLevel.Unspecified or ProblemLevel.Note => ClusterProblemLevel.Note,
        ProblemLevel.Warning => ClusterProblemLevel.Warning,
        _ => ClusterProblemLevel.Critical,
    };
}

using Membership.Daemon.Reports;
using Membership.Links;
using Membership.V1;

namespace Membership.Daemon.Problems;

/// <summary>
/// Reads the problems in a member's report. Their texts come from other hosts and from programs, so they are made printable and limited in
/// length.
/// </summary>
internal static class ReportedProblems
{
    /// <summary>The maximum number of problems a node reports. The most severe are kept.</summary>
    public const int CountMax = 64;

    public const int NameLengthMax = 200;

    /// <summary>The maximum length of a message. Longer messages are truncated.</summary>
    private const int TextLengthMax = 600;

    /// <summary>Returns copies of the reported problems. An unparsable report yields a single <c>report-unreadable</c> problem.</summary>
    public static IEnumerable<V1.Problem> Read(NodeId from, ReceivedReport report) =>
        report.Content?.Problems.Where(static problem => problem.Id.Length is > 0 and <= NameLengthMax)
            .Take(CountMax)
            .Select(static problem => Sanitize(problem.Clone()))
        ?? [CreateUnreadableProblem(from)];

    /// <summary>
    /// Makes a problem's texts safe to print on one terminal line. A command that this would alter is removed, because nobody should run
    /// it.
    /// </summary>
    public static V1.Problem Sanitize(V1.Problem problem)
    {
        problem.Id = Printable.Escape(problem.Id, NameLengthMax);
        problem.About = Printable.Escape(problem.About, NameLengthMax);
        problem.Text = Printable.Escape(problem.Text, TextLengthMax);
        problem.Next = Printable.Escape(problem.Next, TextLengthMax);
        problem.On = Printable.Escape(problem.On, NameLengthMax);
        if (Printable.Escape(problem.Command, TextLengthMax) != problem.Command) problem.Command = "";
        return problem;
    }

    private static V1.Problem CreateUnreadableProblem(NodeId from) => new()
    {
        Id = ProblemKind.ReportUnreadable.FormatId($"{from.Value}"),
        Level = (ProblemLevel)ProblemKind.ReportUnreadable.Levels[0],
        About = $"{from.Value}",
        Text = $"The problem report from node {from.Value} cannot be parsed.",
        Next = "Run mbr status on that node.",
    };
}

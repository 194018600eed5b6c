using Google.Protobuf;
using Membership.Links;
using Membership.V1;

namespace Membership.Daemon.Problems;

/// <summary>
/// A member's parsed problem report. Its texts come from other hosts and from programs, so they are made printable and limited in length.
/// </summary>
/// <param name="Problems">The problems that the member observes directly.</param>
/// <param name="Hidden">The hidden problems that the member knows of.</param>
/// <param name="ReceivedAt">The local monotonic timestamp at which the report arrived.</param>
/// <param name="ClockOffset">How far the member's clock was ahead of the local clock, or null if the report has no time.</param>
internal sealed record MemberProblemReport(
    IReadOnlyList<V1.Problem> Problems, IReadOnlyList<HiddenProblem> Hidden, long ReceivedAt, TimeSpan? ClockOffset)
{
    /// <summary>The maximum length of a message. Longer messages are truncated.</summary>
    public const int TextLengthMax = 600;

    private const int NameLengthMax = 200;

    /// <summary>The sessions of the web page that the member knows of.</summary>
    public IReadOnlyList<LoginSession> Logins { get; private init; } = [];

    /// <summary>The member's part in sending alerts, or null if it has no receivers.</summary>
    public AlertReport? Alerts { get; private init; }

    /// <summary>Null unless the member is managed.</summary>
    public ManagedNodeReport? Managed { get; private init; }

    /// <summary>Parses a member's report. An unparsable report yields a single <c>report-unreadable</c> problem.</summary>
    /// <param name="from">The node that sent the report.</param>
    /// <param name="report">The serialized report.</param>
    /// <param name="at">The local monotonic timestamp at which the report arrived.</param>
    /// <param name="clock">The local wall-clock time at which the report arrived.</param>
    public static MemberProblemReport Parse(NodeId from, byte[] report, long at, DateTimeOffset clock)
    {
        try
        {
            var parsed = ProblemReport.Parser.ParseFrom(report);
            return new MemberProblemReport(
                [
                    .. parsed.Problems.Where(static problem => problem.Id.Length is > 0 and <= NameLengthMax)
                        .Take(ProblemRegistry.ReportedProblemsMax)
                        .Select(Sanitize),
                ],
                [.. parsed.Hidden.Where(static entry => entry.Id.Length is > 0 and <= NameLengthMax).Take(HiddenProblems.EntriesMax)],
                at, parsed.UnixMs == 0 ? null : TimeSpan.FromMilliseconds(parsed.UnixMs - clock.ToUnixTimeMilliseconds()))
            { Logins = parsed.Logins, Alerts = parsed.Alerts, Managed = parsed.Managed };
        }
        catch (InvalidProtocolBufferException)
        {
            var kind = ProblemKind.ReportUnreadable;
            var problem = new V1.Problem
            {
                Id = $"{kind.Name}:{from.Value}",
                Level = (ProblemLevel)kind.Levels[0],
                About = $"{from.Value}",
                Text = $"The problem report from node {from.Value} cannot be parsed.",
                Next = "Run mbr status on that node.",
            };
            return new MemberProblemReport([problem], [], at, null);
        }
    }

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
}

using System.Globalization;
using Membership.V1;

namespace Membership.Cli.Problems;

/// <summary>Formats problems as text.</summary>
/// <param name="now">The current local time, used to show when a hidden problem reappears.</param>
internal sealed class ProblemFormatter(DateTimeOffset now)
{
    /// <summary>
    /// The maximum number of problems on the status screen. The rest are only counted, so that the node table stays visible.
    /// </summary>
    public const int ShownMax = 6;

    /// <summary>Adds each visible problem and its suggested fix to a screen, followed by one dimmed line for all hidden problems.</summary>
    /// <param name="screen">The screen to append to.</param>
    /// <param name="problems">The problems to show.</param>
    /// <param name="max">The maximum number of problems to show. The rest are only counted.</param>
    /// <param name="showIds">Whether to show each problem's ID, which other commands take as an argument.</param>
    public void AddTo(Screen screen, ProblemList problems, int max = int.MaxValue, bool showIds = false)
    {
        var visible = problems.Visible.ToList();
        foreach (var problem in visible.Take(max)) AddProblem(screen, problem, showIds);
        if (visible.Count > max) screen.AddLine(new StyledSpan($"   {visible.Count - max} more: mbr problem list"));
        var hidden = problems.Hidden.Select(problem => $"{problem.Id} until {FormatHiddenUntil(problem)}").ToList();
        if (hidden.Count > 0) screen.AddLine(new StyledSpan($"   hidden: {string.Join(", ", hidden)}", TextStyle.Dim));
    }

    /// <summary>Formats the time at which a hidden problem reappears, such as <c>14:05</c>. Includes the date unless it is today.</summary>
    public string FormatHiddenUntil(Problem problem)
    {
        var until = now + TimeSpan.FromMilliseconds(problem.HiddenMs);
        return until.ToString(until.Date == now.Date ? "HH:mm" : "yyyy-MM-dd HH:mm", CultureInfo.InvariantCulture);
    }

    /// <summary>
    /// Formats the suggested command and the node to run it on, such as <c>on n1: systemctl start membershipd</c>. Returns an empty string
    /// if there is none.
    /// </summary>
    public static string FormatCommand(Problem problem) => OutlookFormatter.FormatCommand(problem.Command, problem.On);

    private static void AddProblem(Screen screen, Problem problem, bool showIds)
    {
        var symbols = TerminalSymbols.ForTerminal(screen.Terminal);
        var (symbol, tone) = problem.Level switch
        {
            ProblemLevel.Note => (symbols.Dot, TextStyle.Normal),
            ProblemLevel.Warning => (symbols.Triangle, TextStyle.Warning),
            _ => (symbols.Cross, TextStyle.Bad),
        };
        List<StyledSpan> line = [new($" {symbol} ", tone), new(problem.Text)];
        if (problem.SinceMs > 0)
            line.AddRange([new(" "), new($"(for {DurationAndSizeText.FormatAge(problem.SinceMs)})", TextStyle.Dim, noWrap: true)]);
        if (showIds) line.AddRange([new("  "), new(problem.Id, TextStyle.Dim, noWrap: true)]);
        screen.AddLine(line);

        var (advice, command) = (problem.Next.TrimEnd('.'), FormatCommand(problem));
        // Keep the status short; mbr problem list shows the advice.
        if (problem.Level == ProblemLevel.Note && command.Length == 0 && !showIds) return;
        if (problem.Outlook is { } outlook) OutlookFormatter.AddTo(screen, outlook, "   ");
        else if (advice.Length + command.Length > 0) OutlookFormatter.AddStep(screen, "   ", isFirst: true, advice, command);
    }
}

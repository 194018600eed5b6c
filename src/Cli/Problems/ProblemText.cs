using System.Globalization;
using System.Text.Json;
using Membership.V1;

namespace Membership.Cli.Problems;

/// <summary>Formats problems as text or JSON.</summary>
/// <param name="now">The current local time, used to show when a hidden problem reappears.</param>
internal sealed class ProblemText(DateTimeOffset now)
{
    /// <summary>The maximum number of problems on the status screen. The rest are only counted, so that the node table stays visible.</summary>
    public const int ShownMax = 6;

    /// <summary>Adds each visible problem and its suggested fix to a screen, followed by one dimmed line for all hidden problems.</summary>
    /// <param name="screen">The screen to append to.</param>
    /// <param name="problems">The problems to show.</param>
    /// <param name="max">The maximum number of problems to show. The rest are only counted.</param>
    /// <param name="hasIds">Whether to show each problem's ID, which other commands take as an argument.</param>
    public void AddTo(Screen screen, ProblemList problems, int max = int.MaxValue, bool hasIds = false)
    {
        var felt = problems.Felt.ToList();
        foreach (var problem in felt.Take(max)) Add(screen, problem, hasIds);
        if (felt.Count > max) screen.Line(new Span($"   {felt.Count - max} more: mbr problem list"));
        var hidden = problems.Hidden.Select(problem => $"{problem.Id} until {Until(problem)}").ToList();
        if (hidden.Count > 0) screen.Line(new Span($"   hidden: {string.Join(", ", hidden)}", Tone.Dim));
    }

    /// <summary>Formats the time at which a hidden problem reappears, such as <c>14:05</c>. Includes the date unless it is today.</summary>
    public string Until(Problem problem)
    {
        var until = now + TimeSpan.FromMilliseconds(problem.HiddenMs);
        return until.ToString(until.Date == now.Date ? "HH:mm" : "yyyy-MM-dd HH:mm", CultureInfo.InvariantCulture);
    }

    /// <summary>Formats the suggested command and the node to run it on, such as <c>on n1: systemctl start membershipd</c>. Returns an empty string if there is none.</summary>
    public static string Typed(Problem problem) => problem.Command.Length == 0 || problem.On.Length == 0 ? problem.Command : $"on {problem.On}: {problem.Command}";

    /// <summary>Writes the fields of a problem into the current JSON object.</summary>
    public static void WriteFields(Utf8JsonWriter json, Problem problem)
    {
        json.WriteString("id", problem.Id);
        json.WriteNumber("since_ms", problem.SinceMs);
        json.WriteString("level", Words.Of(problem.Level));
        json.WriteString("about", problem.About);
        json.WriteString("text", problem.Text);
        json.WriteString("next", problem.Next);
        json.WriteString("command", problem.Command);
        json.WriteString("on", problem.On);
        json.WriteNumber("hidden_ms", problem.HiddenMs);
        json.WriteArray("told_by", problem.ToldBy, json.WriteNumberValue);
    }

    private static void Add(Screen screen, Problem problem, bool hasIds)
    {
        var symbols = Symbols.Of(screen.Terminal);
        var (symbol, tone) = problem.Level switch
        {
            ProblemLevel.Note => (symbols.Dot, Tone.Normal),
            ProblemLevel.Warning => (symbols.Triangle, Tone.Warning),
            _ => (symbols.Cross, Tone.Bad),
        };
        List<Span> line = [new($" {symbol} ", tone), new(problem.Text)];
        if (problem.SinceMs > 0) line.AddRange([new(" "), new($"(for {Durations.Age(problem.SinceMs)})", Tone.Dim, isWhole: true)]);
        if (hasIds) line.AddRange([new("  "), new(problem.Id, Tone.Dim, isWhole: true)]);
        screen.Line(line);

        var (next, typed) = (problem.Next.TrimEnd('.'), Typed(problem));
        if (problem.Level == ProblemLevel.Note && typed.Length == 0 && !hasIds) return;   // Keep the status short; mbr problem list shows the advice.
        if (next.Length + typed.Length > 0)
            screen.Line(new Span($"   {symbols.Corner} next: {next}"), new Span(next.Length > 0 && typed.Length > 0 ? $" {symbols.Separator} " : ""), new Span(typed, isWhole: true));
    }
}

using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Text;

namespace Membership.Explorer;

/// <summary>The choices of one iteration, which can be written as one line of text. Replaying them reproduces the iteration.</summary>
/// <remarks>
/// <c>s3 s0*4 b1 i7</c> means schedule choice 3, schedule choice 0 four times, the boolean true and the integer 7. After the end of the
/// trace, the first option is chosen: the first actor, false or 0. A leading <c>f12</c> marks the steps from step 12 on as fair; it appears
/// only in liveness failures. A trailing <c>r</c> continues the run as a fair random walk with a fixed seed. <c>-</c> is the empty trace.
/// </remarks>
public sealed class ScheduleTrace
{
    /// <summary>The maximum number of choices in a trace.</summary>
    public const int DecisionsMax = 1 << 20;

    /// <summary>Creates a trace from a list of choices.</summary>
    public ScheduleTrace(IReadOnlyList<RecordedChoice> decisions, int? fairFrom = null, bool endsFair = false)
    {
        Decisions = decisions;
        FirstFairStep = fairFrom;
        EndsFair = endsFair;
    }

    /// <summary>The choices, in the order in which they were made.</summary>
    public IReadOnlyList<RecordedChoice> Decisions { get; }

    /// <summary>The first step that was scheduled fairly, or null if fairness is irrelevant to the trace.</summary>
    public int? FirstFairStep { get; }

    /// <summary>Whether the run continues as a fair random walk after the last choice, instead of always taking the first option.</summary>
    public bool EndsFair { get; }

    /// <summary>Parses the text form that <see cref="ToString"/> produces.</summary>
    /// <param name="text">The trace as one line of text.</param>
    /// <param name="trace">The parsed trace, if the text is valid.</param>
    /// <param name="error">The error and its position, if the text is invalid.</param>
    public static bool TryParse(string text, [NotNullWhen(true)] out ScheduleTrace? trace, [NotNullWhen(false)] out string? error)
    {
        var decisions = new List<RecordedChoice>();
        int? fairFrom = null;
        var endsFair = false;
        trace = null;
        var elements = text.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries);
        for (var at = 0; at < elements.Length; at++)
        {
            var element = elements[at];
            if (endsFair)
            {
                error = $"element {at + 1}: \"{element}\" follows \"r\", which must be the last element";
                return false;
            }
            if (element == "-") continue;
            if (element == "r") endsFair = true;
            else if (element[0] == 'f' && at == 0 && TryParseNumber(element.AsSpan(1), out var from)) fairFrom = from;
            else if (!TryParseDecision(element, decisions))
            {
                error = $"element {at + 1}: \"{element}\" is invalid. Expected sN, bN or iN with an optional *COUNT, a leading fN, "
                    + $"or a trailing r";
                return false;
            }
        }
        trace = new ScheduleTrace(decisions, fairFrom, endsFair);
        error = null;
        return true;
    }

    /// <summary>Parses a trace that is expected to be valid.</summary>
    /// <exception cref="FormatException">The text is not a valid trace. The message gives the position of the error.</exception>
    public static ScheduleTrace Parse(string text) =>
        TryParse(text, out var trace, out var error) ? trace : throw new FormatException(error);

    /// <summary>Formats the trace as one line of text.</summary>
    public override string ToString()
    {
        var line = new StringBuilder();
        if (FirstFairStep is { } from) line.Append(CultureInfo.InvariantCulture, $"f{from} ");
        for (var at = 0; at < Decisions.Count;)
        {
            var (kind, value) = (Decisions[at].Kind, Decisions[at].Value);
            var end = at + 1;
            while (end < Decisions.Count && Decisions[end].Kind == kind && Decisions[end].Value == value) end++;
            line.Append(GetPrefix(kind)).Append(CultureInfo.InvariantCulture, $"{value}");
            if (end - at > 1) line.Append(CultureInfo.InvariantCulture, $"*{end - at}");
            line.Append(' ');
            at = end;
        }
        if (EndsFair) line.Append('r');
        return line.Length == 0 ? "-" : line.ToString().TrimEnd();
    }

    private static bool TryParseDecision(string element, List<RecordedChoice> decisions)
    {
        var star = element.IndexOf('*', StringComparison.Ordinal);
        var times = 1;
        if (star >= 0 && (!TryParseNumber(element.AsSpan(star + 1), out times) || times == 0)) return false;
        if (!TryParseNumber(element.AsSpan(1, (star < 0 ? element.Length : star) - 1), out var value)
            || decisions.Count + (long)times > DecisionsMax)
            return false;
        ChoiceKind? kind = element[0] switch
        {
            's' => ChoiceKind.Schedule,
            'b' when value <= 1 => ChoiceKind.Boolean,
            'i' => ChoiceKind.Integer,
            _ => null,
        };
        if (kind is null) return false;
        for (var i = 0; i < times; i++) decisions.Add(new RecordedChoice(kind.Value, value));
        return true;
    }

    private static bool TryParseNumber(ReadOnlySpan<char> text, out int value) =>
        int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out value);

    private static char GetPrefix(ChoiceKind kind) => kind switch
    {
        ChoiceKind.Schedule => 's',
        ChoiceKind.Boolean => 'b',
        _ => 'i',
    };
}

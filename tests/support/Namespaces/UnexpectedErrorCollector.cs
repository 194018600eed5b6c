using System.Text.RegularExpressions;

namespace Membership.Namespaces;

/// <summary>
/// Collects the log lines in which a daemon, witness or keeper reports an unexpected exception, and fails the test for them.
/// </summary>
/// <remarks>
/// Each harness passes all log output of its programs to one instance, and calls <see cref="ThrowIfAny"/> on disposal. Thread-safe.
/// </remarks>
public sealed partial class UnexpectedErrorCollector
{
    private const int LinesShown = 20;

    private readonly Lock _gate = new();
    private readonly List<string> _lines = [];
    private readonly List<string> _declared = [];

    /// <summary>Whether the line reports an unexpected exception, in any log format.</summary>
    public static bool IsErrorReport(string line) =>
        ErrorReportRegex().IsMatch(line) || (StackFrameRegex().IsMatch(line) && !BelowWarningRegex().IsMatch(line));

    /// <summary>Checks a complete log for unexpected exceptions.</summary>
    /// <exception cref="InvalidOperationException">The log reports an unexpected exception.</exception>
    public static void ThrowIfAnyIn(IEnumerable<string> log)
    {
        var errors = new UnexpectedErrorCollector();
        foreach (var line in log) errors.InspectLogLine(line);
        errors.ThrowIfAny();
    }

    /// <summary>Declares an exception that the test provokes on purpose. The test then fails unless such a line is logged.</summary>
    /// <param name="text">Part of the line that reports it, for example the exception's type.</param>
    public void Expect(string text)
    {
        lock (_gate) _declared.Add(text);
    }

    /// <summary>Inspects one log line. Continuation lines of a stack trace are appended to the preceding report.</summary>
    public void InspectLogLine(string line)
    {
        lock (_gate)
        {
            if (_lines.Count > 0 && ContinuationRegex().IsMatch(line)) _lines[^1] += $"\n{line}";
            else if (IsErrorReport(line)) _lines.Add(line);
        }
    }

    /// <summary>Throws if, since the last call, an undeclared exception was logged or a declared one was not logged.</summary>
    /// <exception cref="InvalidOperationException">The logged and the declared exceptions differ.</exception>
    public void ThrowIfAny()
    {
        List<string> problems;
        lock (_gate)
        {
            problems =
            [
                .. _lines.Where(line => !_declared.Exists(text => line.Contains(text, StringComparison.Ordinal)))
                    .Select(static line => $"A program logged an unexpected exception: {line}"),
                .. _declared.Where(text => !_lines.Exists(line => line.Contains(text, StringComparison.Ordinal)))
                    .Select(static text => $"No program logged the exception that the test declared: {text}"),
            ];
            _lines.Clear();
            _declared.Clear();
        }

        if (problems.Count > 0) throw new InvalidOperationException(string.Join('\n', problems.Take(LinesShown)));
    }

    [GeneratedRegex(@"\[69[02]0\]|""EventId"":69[02]0\b|Unhandled exception|please report", RegexOptions.IgnoreCase)]
    private static partial Regex ErrorReportRegex();

    [GeneratedRegex(@"\s\sat (Membership|System|Microsoft|Grpc|Google)\.[^\s(]+\(")]
    private static partial Regex StackFrameRegex();

    // At these levels the platform logs exceptions of ordinary events, such as a connection that the client reset.
    [GeneratedRegex(@"^(\S+ )?(trce|dbug|info): |^<[67]>|""LogLevel"":""(Trace|Debug|Information)""")]
    private static partial Regex BelowWarningRegex();

    [GeneratedRegex(@"^(\s+(at |--->)|[\w.]+Exception\b)")]
    private static partial Regex ContinuationRegex();
}

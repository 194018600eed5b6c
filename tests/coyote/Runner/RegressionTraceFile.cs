using Membership.Explorer;

namespace Membership.Exploration;

/// <summary>
/// Reads the regression traces, which are traces that failed in the past. Each line of the file has a suite name and a trace.
/// </summary>
internal static class RegressionTraceFile
{
    private const string FileName = "regressions.txt";

    /// <exception cref="UsageException">The file does not exist, or a line has an invalid trace.</exception>
    public static IEnumerable<(string Suite, ScheduleTrace Trace)> Read(string? path)
    {
        path ??= Path.Combine(AppContext.BaseDirectory, FileName);
        if (!File.Exists(path))
            throw new UsageException(
                $"regressions file not found: {path}. It lists traces that failed in the past, one \"SUITE TRACE\" per line");
        var lineNumber = 0;
        foreach (var line in File.ReadLines(path))
        {
            lineNumber++;
            var text = line.Split('#')[0].Trim();
            if (text.Length == 0) continue;
            var name = text.Split(' ')[0];
            if (!ScheduleTrace.TryParse(text[name.Length..], out var trace, out var error))
                throw new UsageException($"{path}:{lineNumber}: {error}");
            yield return (name, trace);
        }
    }
}

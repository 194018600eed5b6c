using System.Text.RegularExpressions;

namespace Membership.EndToEnd;

/// <summary>
/// Compares a command's output with the manual, apart from what varies between runs: durations, column widths and notes about
/// stalls on a busy host.
/// </summary>
internal static partial class DocumentedOutput
{
    public static bool Matches(string documented, string actual) => Normalize(documented) == Normalize(actual);

    private static string Normalize(string screen)
    {
        var text = Duration().Replace(StallNote().Replace(screen, ""), "time");
        return string.Join('\n', text.Trim().Split('\n').Select(static line => Spaces().Replace(line.Trim(), " ")));
    }

    [GeneratedRegex(@"^ ● .* stalled within the last minute .*\n", RegexOptions.Multiline)]
    private static partial Regex StallNote();

    [GeneratedRegex(@"\b(\d+(\.\d+)?(ms|us|s|m|h))+\b")]
    private static partial Regex Duration();

    [GeneratedRegex(" +")]
    private static partial Regex Spaces();
}

using System.Globalization;
using System.Text.RegularExpressions;
using Membership.Settings;

namespace Membership.Cli.Report;

/// <summary>Decides how much of a log message a report quotes.</summary>
/// <remarks>
/// Logs quote commands and their output, and those of the keeper and of earlier releases do so without marks. A text is therefore hidden
/// unless its event id proves that it quotes none. The keeper's messages have no ids.
/// </remarks>
internal static partial class JournalText
{
    /// <summary>Returns the message, or as much of it as is known to be free of arguments, environments and output.</summary>
    /// <param name="unit">The unit of the process that wrote the message.</param>
    public static string Filter(string unit, string message)
    {
        if (unit is not ("membershipd.service" or "membership-witness.service")) return InlineSecrets.Placeholder;
        if (EventPattern().Match(message) is not { Success: true } logged)
            return InlineSecrets.Placeholder + (message.StartsWith("   at ", StringComparison.Ordinal) ? KeepTrace(message) : "");
        var id = int.Parse(logged.Groups["id"].ValueSpan, CultureInfo.InvariantCulture);
        var text = message[logged.Length..];
        return $"{id} {(IsPublic(id) ? text : InlineSecrets.Placeholder + (id is 6005 or 6900 or 6920 ? KeepTrace(text) : ""))}";
    }

    /// <summary>True for the events whose values are only names, addresses, paths, numbers and the product's own sentences.</summary>
    private static bool IsPublic(int id) => id
        is (>= 1000 and <= 1008) or (>= 1010 and <= 1015) or (>= 1020 and <= 1032) or 1098 or 1099
        or (>= 2000 and <= 2002) or (>= 2100 and <= 2111) or (>= 2120 and <= 2123) or 2125
        or (>= 5001 and <= 5003) or (>= 5007 and <= 5009) or (>= 5011 and <= 5015) or (>= 5020 and <= 5023)
        or (>= 6000 and <= 6004) or (>= 6006 and <= 6008) or 6011 or 6013 or 6014 or 6016 or 6017 or 6020 or (>= 6031 and <= 6035) or 6037
        or 6050 or 6051 or (>= 6053 and <= 6058) or 6060 or 6080 or 6091 or (>= 6150 and <= 6153) or 6160 or 6161 or (>= 6170 and <= 6172);

    /// <summary>Returns the names of the exception types and methods in a stack trace, without the messages.</summary>
    private static string KeepTrace(string text) => string.Concat(TracePattern().Matches(text).Select(static name => $" {name.Value}"));

    /// <summary>Matches the start of a message in the log formats <c>systemd</c> and <c>text</c>.</summary>
    [GeneratedRegex(@"\A(\S+Z [a-z]{4}: )?[A-Za-z.]+\[(?<id>[0-9]{4})\] ", RegexOptions.ExplicitCapture)]
    private static partial Regex EventPattern();

    [GeneratedRegex(@"\b(System|Membership)\.[A-Za-z.]*Exception\b|\bat (System|Membership)\.[\w.<>`|+]+", RegexOptions.ExplicitCapture)]
    private static partial Regex TracePattern();
}

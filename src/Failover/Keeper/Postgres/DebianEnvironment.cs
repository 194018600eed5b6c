using System.Text.RegularExpressions;

namespace Membership.Keeper.Postgres;

/// <summary>Reads the file <c>environment</c>, in which Debian keeps the variables of a server and its archive commands.</summary>
internal static partial class DebianEnvironment
{
    /// <summary>Returns the shell commands that export the variables in the file's text.</summary>
    public static string FormatExports(string text) => string.Concat(Assignment().Matches(text).Select(static line =>
        $"export {line.Groups["name"]}='{Quote().Replace(line.Groups["value"].Value, @"'\''")}'\n"));

    [GeneratedRegex(
        @"^[ \t]*(?<name>[A-Za-z_][A-Za-z0-9_]*)[ \t]*=[ \t]*(?:'(?<value>(?:\\'|''|[^'\n])*)'|(?<value>[^\s#']+))",
        RegexOptions.Multiline)]
    private static partial Regex Assignment();

    [GeneratedRegex(@"\\'|''?")]
    private static partial Regex Quote();
}

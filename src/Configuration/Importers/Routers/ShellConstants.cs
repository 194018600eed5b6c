using System.Text.RegularExpressions;

namespace Membership.Import.Routers;

/// <summary>The variables that a shell script, or a file that it includes, sets exactly once, and to a literal.</summary>
internal sealed partial class ShellConstants
{
    private const int IncludesMax = 8;

    private readonly Dictionary<string, string> _values = new(StringComparer.Ordinal);

    /// <param name="readText">Returns the text of an included file, or null.</param>
    public ShellConstants(string script, Func<string, string?> readText)
    {
        var paths = ListIncludes(script).Distinct().ToList();
        var included = paths.Take(IncludesMax).Select(path => path.StartsWith('/') ? readText(path) : null).OfType<string>().ToList();

        // A file that is not read could set any variable.
        if (included.Count < paths.Count || included.Exists(static text => ListIncludes(text).Any())) return;
        var text = CommentLinePattern().Replace(string.Join('\n', included.Append(script)), "");
        var writes = WritePattern().Matches(text).CountBy(static match => match.Groups["name"].Value).ToDictionary();
        foreach (var match in LiteralPattern().Matches(text).Where(match => writes.GetValueOrDefault(match.Groups["name"].Value) == 1))
            _values[match.Groups["name"].Value] = match.Groups["value"].Value;
    }

    /// <summary>Replaces the known variables in a line, except between single quotes.</summary>
    public string Expand(string line) =>
        _values.Count == 0 ? line : UsePattern().Replace(line, match => _values.GetValueOrDefault(match.Groups["name"].Value, match.Value));

    private static IEnumerable<string> ListIncludes(string text) =>
        IncludePattern().Matches(CommentLinePattern().Replace(text, "")).Select(static match => match.Groups["path"].Value.Trim('"', '\''));

    [GeneratedRegex(@"^[ \t]*#.*", RegexOptions.Multiline)]
    private static partial Regex CommentLinePattern();

    [GeneratedRegex(@"(^|[;&|]|\bthen|\bdo)[ \t]*(\.|source)[ \t]+(?<path>[^\s;&|\0]+)", RegexOptions.Multiline)]
    private static partial Regex IncludePattern();

    [GeneratedRegex(@"(?<![\w-])(?<name>[A-Za-z_]\w*)[+:]?=|\b(for|read([ \t]+-\w+)*)[ \t]+(?<name>\w+)")]
    private static partial Regex WritePattern();

    // An indented assignment may be conditional.
    [GeneratedRegex(
        @"^(export +)?(?<name>[A-Za-z_]\w*)=(""(?<value>[^""'$`\\\n]*)""|'(?<value>[^""'$`\\\n]*)'|(?<value>[^""'$`\\\s;&|()<>]*))"
        + @"([ \t]+#.*|[ \t\r]*)$",
        RegexOptions.Multiline)]
    private static partial Regex LiteralPattern();

    [GeneratedRegex(@"'[^']*'|\\.|\$(?<name>[A-Za-z_]\w*)|\$\{(?<name>[A-Za-z_]\w*)\}")]
    private static partial Regex UsePattern();
}

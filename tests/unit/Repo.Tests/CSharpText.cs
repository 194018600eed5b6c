using System.Text;

namespace Membership.Repo.Tests;

/// <summary>A minimal C# scanner that separates code from comments and literals.</summary>
internal static class CSharpText
{
    /// <summary>Replaces comments and string and character literals with spaces. Line breaks are kept.</summary>
    public static string BlankCommentsAndLiterals(string source)
    {
        var code = new StringBuilder(source.Length);
        for (var index = 0; index < source.Length;)
        {
            var end = FindEndOfCommentOrLiteral(source, index);
            if (end == index)
            {
                code.Append(source[index++]);
                continue;
            }

            for (; index < end; index++) code.Append(source[index] == '\n' ? '\n' : ' ');
        }

        return code.ToString();
    }

    /// <summary>Returns the source without its string and character literals. Comments and line breaks are kept.</summary>
    public static string WithoutLiterals(string source)
    {
        var kept = new StringBuilder(source.Length);
        for (var index = 0; index < source.Length;)
        {
            var end = FindEndOfCommentOrLiteral(source, index);
            var isLiteral = end > index && source[index] != '/';
            var part = source.AsSpan(index, Math.Max(end - index, 1));
            if (isLiteral) kept.Append('\n', part.Count('\n'));
            else kept.Append(part);
            index += part.Length;
        }

        return kept.ToString();
    }

    private static int FindEndOfCommentOrLiteral(string source, int index)
    {
        var rest = source.AsSpan(index);
        if (rest.StartsWith("//")) return FindTerminator(source, "\n", index, excludeTerminator: true);
        if (rest.StartsWith("/*")) return FindTerminator(source, "*/", index + 2, excludeTerminator: false);
        if (rest.StartsWith("\"\"\"")) return FindEndOfRawString(source, index);
        if (rest.StartsWith("@\"") || rest.StartsWith("$@\"") || rest.StartsWith("@$\""))
            return FindEndOfVerbatimString(source, source.IndexOf('"', index) + 1);
        if (rest.StartsWith("$\"") && !rest.StartsWith("$\"\"\"")) return FindEndOfInterpolatedString(source, index + 2);
        if (rest[0] == '"') return FindEndOfQuotedLiteral(source, index + 1, '"');
        if (rest[0] == '\'') return FindEndOfQuotedLiteral(source, index + 1, '\'');
        return index;
    }

    private static int FindTerminator(string source, string end, int from, bool excludeTerminator)
    {
        var found = source.IndexOf(end, from, StringComparison.Ordinal);
        if (found < 0) return source.Length;
        return excludeTerminator ? found : found + end.Length;
    }

    private static int FindEndOfRawString(string source, int index)
    {
        var quotes = 0;
        while (index + quotes < source.Length && source[index + quotes] == '"') quotes++;
        return FindTerminator(source, new string('"', quotes), index + quotes, excludeTerminator: false);
    }

    private static int FindEndOfVerbatimString(string source, int index)
    {
        for (; index < source.Length; index++)
        {
            if (source[index] != '"') continue;
            if (index + 1 < source.Length && source[index + 1] == '"') index++;
            else return index + 1;
        }

        return index;
    }

    // An interpolation hole may contain further literals, whose quotes do not end the string.
    private static int FindEndOfInterpolatedString(string source, int index)
    {
        var depth = 0;
        while (index < source.Length)
        {
            var rest = source.AsSpan(index);
            if (depth == 0 && rest[0] == '"') return index + 1;
            if (rest[0] == '\\' || (depth == 0 && rest.StartsWith("{{"))) index += 2;
            else if (depth > 0 && rest[0] is '"' or '$' or '\'' && FindEndOfCommentOrLiteral(source, index) is var end && end > index)
                index = end;
            else
            {
                if (rest[0] == '{') depth++;
                else if (rest[0] == '}' && depth > 0) depth--;
                index++;
            }
        }

        return source.Length;
    }

    private static int FindEndOfQuotedLiteral(string source, int index, char quote)
    {
        for (; index < source.Length && source[index] != '\n'; index++)
        {
            if (source[index] == '\\') index++;
            else if (source[index] == quote) return index + 1;
        }

        return Math.Min(index, source.Length);
    }
}

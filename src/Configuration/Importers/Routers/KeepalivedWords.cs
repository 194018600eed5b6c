using System.Text;
using System.Text.RegularExpressions;

namespace Membership.Import.Routers;

/// <summary>Splits text into words by the quoting rules of keepalived 2.2.</summary>
/// <remarks>A command is split twice: as a word of its line, and then into arguments. Each pass removes quotes and backslashes.</remarks>
internal static partial class KeepalivedWords
{
    /// <summary>Returns the line without its comment.</summary>
    public static string RemoveComment(string line)
    {
        var quote = '\0';
        for (var index = 0; index < line.Length; index++)
            if (quote == '\0' && line[index] is '#' or '!')
                return line[..index];
            else if (quote != '\0' && line[index] == '\\')
                index++;
            else
                quote = GetNextQuote(quote, line[index]);
        return line;
    }

    /// <summary>Splits a line into statements. Each has its words, and the brace or the line feed that ends it.</summary>
    public static IEnumerable<(List<string> Words, char End)> SplitLine(string line)
    {
        List<string> words = [];
        for (var index = 0; index < line.Length;)
            if (char.IsWhiteSpace(line[index]))
                index++;
            else if (line[index] is '{' or '}')
            {
                yield return (words, line[index++]);
                words = [];
            }
            else if (ReadWord(line, ref index, "{}", isVerbatim: words is [.., "auth_pass"]) is { Length: > 0 } word)
                words.Add(word);
        yield return (words, '\n');
    }

    /// <summary>Splits a command into the program and its arguments.</summary>
    public static List<string> SplitCommand(string command)
    {
        List<string> words = [];
        for (var index = 0; index < command.Length;)
            if (char.IsWhiteSpace(command[index])) index++;
            else words.Add(ReadWord(command, ref index, "", isVerbatim: false));
        return words;
    }

    // In a verbatim word, such as a password, backslashes and single quotes are ordinary characters.
    private static string ReadWord(string text, ref int index, string delimiters, bool isVerbatim)
    {
        var (word, quote) = (new StringBuilder(), '\0');
        while (index < text.Length)
        {
            var letter = text[index];
            if (quote == '\0' && (char.IsWhiteSpace(letter) || delimiters.Contains(letter, StringComparison.Ordinal))) break;
            if (!isVerbatim && letter == '\\' && EscapePattern().Match(text, index) is { Success: true } escape)
            {
                word.Append(Unescape(escape.Value[1..]));
                index += escape.Length;
                continue;
            }
            var next = isVerbatim && letter == '\'' ? quote : GetNextQuote(quote, letter);
            if (next == quote) word.Append(letter);
            (quote, index) = (next, index + 1);
        }
        return word.ToString();
    }

    private static char GetNextQuote(char quote, char letter) =>
        quote == letter ? '\0' : quote == '\0' && letter is '"' or '\'' ? letter : quote;

    private static char Unescape(string code) => code switch
    {
        ['x', _, ..] => (char)Convert.ToInt32(code[1..], 16),
        [>= '0' and <= '7', ..] => (char)Convert.ToInt32(code, 8),
        ['c', var letter] => (char)(letter & 0x1f),
        _ => "abEfnrtv".IndexOf(code[0], StringComparison.Ordinal) is >= 0 and var known ? "\a\b\e\f\n\r\t\v"[known] : code[0],
    };

    [GeneratedRegex(@"\G\\(x[0-9a-fA-F]{1,2}|[0-7]{1,3}|c[@-~]|.)")]
    private static partial Regex EscapePattern();
}

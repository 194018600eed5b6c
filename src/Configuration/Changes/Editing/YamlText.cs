using System.Text;
using System.Text.RegularExpressions;
using Membership.Configuration;
using YamlDotNet.Core;

namespace Membership.Changes.Editing;

/// <summary>The text of a parsed file, with the positions of its lines and punctuation.</summary>
internal sealed partial class YamlText(string text, MappingSpan root)
{
    public string Text => text;

    /// <summary>The text with spaces in place of comments, so that punctuation in them is not mistaken for YAML.</summary>
    public string Bare => field ??= BlankComments();

    public string NewLine { get; } = text.Contains("\r\n", StringComparison.Ordinal) ? "\r\n" : "\n";

    /// <summary>Formats a value on one line. A file in JSON stays JSON.</summary>
    public string Format(YamlSpan value) => YamlFlowFormatter.Format(value, asJson: root.IsFlow);

    /// <summary>Returns the end of a value. The range of a block scalar includes the line breaks after it.</summary>
    public int EndOf(YamlSpan value) => text.AsSpan(0, value.End).TrimEnd().Length;

    public int LineStart(int at) => text.AsSpan(0, at).LastIndexOf('\n') + 1;

    /// <summary>Returns the offset at which the line ends, excluding the line terminator.</summary>
    public int LineEnd(int at) => text.IndexOfAny(['\r', '\n'], at) is >= 0 and var end ? end : text.Length;

    public int NextLineStart(int at) => text.IndexOf('\n', at) is >= 0 and var end ? end + 1 : text.Length;

    public string IndentationAt(int at) => new(' ', text.AsSpan(LineStart(at)).IndexOfAnyExcept(' '));

    /// <summary>Returns the start of the line with the dash of an item in a block list.</summary>
    public int DashLineOf(YamlSpan item) => LineStart(Bare.LastIndexOf('-', item.Start - 1));

    public int? FindCommaAfter(YamlSpan item) =>
        Bare.AsSpan(item.End).IndexOfAnyExcept(" \t\r\n") is >= 0 and var gap && Bare[item.End + gap] == ',' ? item.End + gap : null;

    private static IEnumerable<YamlSpan> ListScalars(YamlSpan part) => part switch
    {
        SequenceSpan list => list.Items.SelectMany(ListScalars),
        MappingSpan map => map.Entries.SelectMany(static entry => ListScalars(entry.Key).Concat(ListScalars(entry.Value))),
        _ => [part],
    };

    private string BlankComments()
    {
        var bare = new StringBuilder(text);
        var at = 0;
        foreach (var scalar in ListScalars(root).Append(new ScalarSpan("", ScalarStyle.Any, text.Length, text.Length)))
        {
            foreach (var comment in CommentPattern().EnumerateMatches(text.AsSpan(at, Math.Max(0, scalar.Start - at))))
            {
                for (var i = 0; i < comment.Length; i++) bare[at + comment.Index + i] = ' ';
            }

            at = scalar.End;
        }

        return bare.ToString();
    }

    [GeneratedRegex(@"(?<!\S)#[^\r\n]*")]
    private static partial Regex CommentPattern();
}

using System.Text;
using System.Text.RegularExpressions;
using Membership.Configuration;
using YamlDotNet.Core;

namespace Membership.Changes.Editing;

/// <summary>Computes the text after an item was added to a list or removed from it. <see cref="YamlEditor"/> verifies it.</summary>
/// <param name="section">The list with its key. A key without a value is an empty list.</param>
internal sealed partial class ListLayout(YamlText source, MappingSpanEntry section, bool isInFlowMap)
{
    public IReadOnlyList<YamlSpan> Items { get; } = (section.Value as SequenceSpan)?.Items ?? [];

    private bool IsFlow => section.Value is SequenceSpan { IsFlow: true };

    private string Text => source.Text;

    /// <summary>Formats an item on one line. In a block list, the result includes the indentation and the dash.</summary>
    public string FormatItem(YamlSpan item) =>
        IsFlow || Items.Count == 0 ? source.Format(item) : $"{source.IndentationAt(source.DashLineOf(Items[^1]))}- {source.Format(item)}";

    /// <summary>Like <see cref="FormatItem"/>, but with the layout and the quoting of the last item, if that has the same keys.</summary>
    public string FormatLikeLast(YamlSpan item)
    {
        List<(ScalarSpan Old, string Next)> scalars = [];
        if (Items is not [.., var last] || !TryMatch(last, item, scalars)) return FormatItem(item);
        var (copy, at) = (new StringBuilder(), IsFlow ? last.Start : source.DashLineOf(last));
        foreach (var (old, next) in scalars.OrderBy(static each => each.Old.Start))
        {
            copy.Append(source.Bare, at, old.Start - at).Append(Quote(next, old.Style));
            at = old.End;
        }

        copy.Append(source.Bare, at, last.End - at);
        return EmptyLinePattern().Replace(TrailingSpacePattern().Replace(copy.ToString(), ""), "");
    }

    /// <summary>Appends a formatted item.</summary>
    public string Append(string item)
    {
        if (Items is not [.., var last]) return AddFirst(item);
        if (IsFlow) return AppendToFlowList(last, item);
        var hasBlankLines = Items is [.., var before, _] && source.NextLineStart(source.EndOf(before)) is var next
            && string.IsNullOrWhiteSpace(Text[next..source.LineEnd(next)]);
        return Text.Insert(source.LineEnd(source.EndOf(last)), $"{source.NewLine}{(hasBlankLines ? source.NewLine : "")}{item}");
    }

    /// <summary>Removes an item with the comments on its own lines. In a block list, the given comment takes its place.</summary>
    public string Remove(int index, string? comment)
    {
        if (IsFlow) return RemoveFromFlowList(index);
        var (start, end) = (source.DashLineOf(Items[index]), source.LineEnd(source.EndOf(Items[index])));
        var rest = comment is null
            ? Text[..start] + Text[source.NextLineStart(end)..]
            : $"{Text[..start]}{source.IndentationAt(start)}# {comment}{Text[end..]}";
        return Items.Count > 1 ? rest : rest.Insert(Text.IndexOf(':', section.Key.End) + 1, " []");
    }

    private static bool TryMatch(YamlSpan template, YamlSpan value, List<(ScalarSpan Old, string Next)> scalars)
    {
        if (template is ScalarSpan old && value is ScalarSpan next) scalars.Add((old, next.Text));
        return (template, value) switch
        {
            (ScalarSpan, ScalarSpan) => true,
            (SequenceSpan one, SequenceSpan other) =>
                one.Items.Count == other.Items.Count && one.Items.Zip(other.Items).All(pair => TryMatch(pair.First, pair.Second, scalars)),
            (MappingSpan one, MappingSpan other) => one.Entries.Count == other.Entries.Count && one.Entries.All(
                entry => other.Find((entry.Key as ScalarSpan)?.Text ?? "") is { } found && TryMatch(entry.Value, found, scalars)),
            _ => false,
        };
    }

    // The verification refuses a value that would need escaping.
    private static string Quote(string value, ScalarStyle style) => style switch
    {
        ScalarStyle.SingleQuoted => $"'{value}'",
        ScalarStyle.Plain when !value.StartsWith('[') => value,
        _ => $"\"{value}\"",
    };

    private string AddFirst(string item)
    {
        var empty = section.Value;
        if (IsFlow && (isInFlowMap || Text[empty.Start..empty.End] != "[]")) return Text.Insert(empty.Start + 1, item);
        var line = $"{source.NewLine}{source.IndentationAt(section.Key.Start)}  - {item}";
        return Text[..empty.Start].TrimEnd(' ') + Text.Insert(source.LineEnd(source.EndOf(empty)), line)[empty.End..];
    }

    private string AppendToFlowList(YamlSpan last, string item)
    {
        var indentation = Text[source.LineStart(last.Start)..last.Start];
        if (!string.IsNullOrWhiteSpace(indentation))
            return Text.Insert(last.End, (Items is [.., var before, _] ? source.Bare[before.End..last.Start] : ", ") + item);
        var comma = source.FindCommaAfter(last);
        var rest = comma + 1 ?? last.End;
        var lineEnd = source.LineEnd(rest);
        if (!string.IsNullOrWhiteSpace(source.Bare[rest..lineEnd])) lineEnd = rest;   // The closing bracket is on this line.
        return $"{Text[..last.End]},{Text[rest..lineEnd]}{source.NewLine}{indentation}{item}{(comma is null ? "" : ",")}{Text[lineEnd..]}";
    }

    private string RemoveFromFlowList(int index)
    {
        var (item, comma) = (Items[index], source.FindCommaAfter(Items[index]));
        var (start, after) = (source.LineStart(item.Start), comma + 1 ?? item.End);
        var isLast = index == Items.Count - 1;
        if (!string.IsNullOrWhiteSpace(source.Bare[start..item.Start] + source.Bare[after..source.LineEnd(after)]))
            return !isLast ? Text[..item.Start] + Text[Items[index + 1].Start..]
                : index > 0 ? Text[..Items[index - 1].End] + Text[item.End..]
                : Text[..item.Start] + Text[after..];
        var rest = Text[..start] + Text[source.NextLineStart(after)..];
        return comma is null && index > 0 && source.FindCommaAfter(Items[index - 1]) is { } dangling ? rest.Remove(dangling, 1) : rest;
    }

    [GeneratedRegex(@"[ \t]+(?=\r?\n)")]
    private static partial Regex TrailingSpacePattern();

    [GeneratedRegex(@"(?<=\n)\r?\n")]
    private static partial Regex EmptyLinePattern();
}

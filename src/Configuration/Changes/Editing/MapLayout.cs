using Membership.Configuration;

namespace Membership.Changes.Editing;

/// <summary>Computes the text after a change of one entry in a map that has entries. <see cref="YamlEditor"/> verifies it.</summary>
internal sealed class MapLayout(YamlText source, MappingSpan map)
{
    private string Text => source.Text;

    public string Replace(MappingSpanEntry entry, YamlSpan value) =>
        $"{Text[..entry.Key.End]}: {source.Format(value)}{Text[source.EndOf(entry.Value)..]}";

    /// <summary>A list of maps, such as a file's first resources, gets a line for each item.</summary>
    public string Append(MappingSpanEntry entry)
    {
        var (key, last) = (source.Format(entry.Key), map.Entries[^1]);
        var (end, indentation) = (source.EndOf(last.Value), new string(' ', last.Key.Start - source.LineStart(last.Key.Start)));
        if (map.IsFlow)
        {
            var hasOwnLine = string.IsNullOrWhiteSpace(Text[source.LineStart(last.Key.Start)..last.Key.Start]);
            return Text.Insert(end, $",{(hasOwnLine ? source.NewLine + indentation : " ")}{key}: {source.Format(entry.Value)}");
        }

        var lineEnd = source.LineEnd(end);
        if (entry.Value is not SequenceSpan { IsFlow: false } list)
            return Text.Insert(lineEnd, $"{source.NewLine}{indentation}{key}: {source.Format(entry.Value)}");
        var section = $"{indentation}{key}:"
            + string.Concat(list.Items.Select(item => $"{source.NewLine}{indentation}  - {source.Format(item)}"));

        // The comments at the end of a file belong to what precedes them.
        return indentation.Length == 0 && Text[lineEnd..].Split('\n').All(static line => line.Trim() is "" or ['#', ..])
            ? $"{Text}{(Text.EndsWith('\n') ? "" : source.NewLine)}{section}{source.NewLine}"
            : Text.Insert(lineEnd, source.NewLine + section);
    }

    /// <summary>Removes an entry that is not the only one.</summary>
    public string Remove(int index)
    {
        var entry = map.Entries[index];
        if (index == 0) return Text[..entry.Key.Start] + Text[map.Entries[1].Key.Start..];
        return map.IsFlow
            ? Text[..source.EndOf(map.Entries[index - 1].Value)] + Text[source.EndOf(entry.Value)..]
            : Text[..source.LineStart(entry.Key.Start)].TrimEnd('\n').TrimEnd('\r') + Text[source.LineEnd(source.EndOf(entry.Value))..];
    }
}

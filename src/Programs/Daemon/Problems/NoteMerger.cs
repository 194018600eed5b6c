using Membership.V1;

namespace Membership.Daemon.Problems;

/// <summary>
/// Merges notes that differ only in the name of their node, for display. It works on the finished texts, so it also merges the notes of
/// members that run another version.
/// </summary>
internal static class NoteMerger
{
    /// <summary>Stands for the node's name in a text. Texts are sanitized, so they contain no control character of their own.</summary>
    private const string Placeholder = "\0";

    /// <summary>Returns the list with each set of equal notes replaced by one note, which has the id of the first node's.</summary>
    public static IReadOnlyList<V1.Problem> Merge(IReadOnlyList<V1.Problem> problems) =>
    [
        .. problems.GroupBy(static problem => FindPattern(problem) ?? (object)problem.Id)
            .Select(static same => same.Key is NotePattern pattern && same.Count() > 1 ? Combine(pattern, same) : same.First()),
    ];

    /// <summary>Returns what a note says without its node's name, or null if the problem is not such a note.</summary>
    private static NotePattern? FindPattern(V1.Problem problem)
    {
        var node = GetNodeName(problem);
        if (problem.Level != ProblemLevel.Note || node.Length == 0) return null;
        var text = ReplaceName(problem.Text, node);
        return text == problem.Text
            ? null
            : new NotePattern(
                ProblemKind.GetKindName(problem.Id), problem.HiddenMs > 0, text, ReplaceName(problem.Next, node), problem.Command);
    }

    private static V1.Problem Combine(NotePattern pattern, IEnumerable<V1.Problem> same)
    {
        // Shorter names first, so that n2 comes before n10.
        var notes = same.OrderBy(static note => note.Id.Length).ThenBy(static note => note.Id, StringComparer.Ordinal).ToList();
        var nodes = NameListFormatter.Join([.. notes.Select(GetNodeName)]);
        var merged = new V1.Problem(notes[0])
        {
            SinceMs = notes.Max(static note => note.SinceMs),
            Text = pattern.Text.Replace(Placeholder, $"each of {nodes}", StringComparison.Ordinal),
            Next = pattern.Next.Replace(Placeholder, "each of these nodes", StringComparison.Ordinal),
            MergedIds = { notes.Select(static note => note.Id) },
        };
        merged.ToldBy.Clear();
        merged.ToldBy.Add(notes.SelectMany(static note => note.ToldBy).Distinct().Order());
        return merged;
    }

    /// <summary>Returns the last part of the subject, which is the node in a subject such as <c>web:n1</c>.</summary>
    private static string GetNodeName(V1.Problem problem) => problem.About[(problem.About.LastIndexOf(':') + 1)..];

    /// <summary>Replaces a name only after "on" or "of", where a list of nodes keeps the sentence correct.</summary>
    private static string ReplaceName(string text, string node)
    {
        var words = text.Split(' ');
        for (var i = 1; i < words.Length; i++)
        {
            if (words[i - 1] is "on" or "of" && words[i].TrimEnd('.', ',', ':') == node) words[i] = Placeholder + words[i][node.Length..];
        }

        return string.Join(' ', words);
    }

    private sealed record NotePattern(string Kind, bool IsHidden, string Text, string Next, string Command);
}

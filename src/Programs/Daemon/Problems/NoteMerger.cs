using Membership.V1;

namespace Membership.Daemon.Problems;

/// <summary>Merges the notes that differ only in their node, for display. See <see cref="Problem.MergeKey"/>.</summary>
internal static class NoteMerger
{
    /// <summary>Returns the list with each set of equal notes replaced by the first node's note, which then names the others.</summary>
    public static IReadOnlyList<V1.Problem> Merge(IReadOnlyList<V1.Problem> problems) =>
    [
        .. problems
            .GroupBy(static each => each is { Level: ProblemLevel.Note, HasMergeKey: true }
                ? (each.Id[..GetNodeIndex(each.Id)], each.MergeKey, each.Command, each.HiddenMs > 0)
                : (each.Id, "", "", false))
            // Shorter names first, so that n2 comes before n10.
            .Select(static same => Combine([.. same.OrderBy(note => note.Id.Length).ThenBy(note => note.Id, StringComparer.Ordinal)])),
    ];

    private static V1.Problem Combine(List<V1.Problem> notes)
    {
        if (notes is [var only]) return only;
        var others = NameListFormatter.Join([.. notes.Skip(1).Select(static note => note.Id[GetNodeIndex(note.Id)..])]);
        var merged = new V1.Problem(notes[0])
        {
            SinceMs = notes.Max(static note => note.SinceMs),
            Text = $"{notes[0].Text} The same applies to {others}.",
            MergedIds = { notes.Select(static note => note.Id) },
        };
        merged.ToldBy.Clear();
        merged.ToldBy.Add(notes.SelectMany(static note => note.ToldBy).Distinct().Order());
        return merged;
    }

    /// <summary>The node is the last part of an id, such as <c>starts-by-itself:web:n1</c>.</summary>
    private static int GetNodeIndex(string id) => id.LastIndexOf(':') + 1;
}

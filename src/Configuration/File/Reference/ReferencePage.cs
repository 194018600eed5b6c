using System.Text.RegularExpressions;

namespace Membership.Configuration;

/// <summary>Rewrites the tables of keys in a page of the manual. Each table stands between two comments that name its content.</summary>
internal static partial class ReferencePage
{
    private const string CommonResourceKeys = "resources[]", ResourceTypeKeys = "types";

    /// <summary>Returns the page with current tables. A key is listed under the longest path that a comment names for it.</summary>
    /// <exception cref="InvalidOperationException">No comment names a key or the map that contains it.</exception>
    public static string Update(string page)
    {
        var paths = Block().Matches(page).SelectMany(static block => block.Groups["paths"].Value.Split(' ')).ToList();
        var rows = KeyReference.ListClusterKeys().ToLookup(row =>
            paths.Where(path => $"{row.Path}.".Replace("[]", "").StartsWith($"{path}.", StringComparison.Ordinal))
                .MaxBy(static path => path.Length)
            ?? throw new InvalidOperationException($"the page has no table for {row.Path}; add the key to a <!-- keys: ... --> comment"));
        return Block().Replace(page, block => block.Groups["start"].Value + block.Groups["paths"].Value switch
        {
            CommonResourceKeys => FormatTable([.. KeyReference.ListCommonResourceKeys()]),
            ResourceTypeKeys => string.Join('\n', KeyReference.ListResourceGroups().Select(FormatGroup)),
            var named => FormatTable([.. named.Split(' ').SelectMany(path => rows[path])]),
        });
    }

    private static string FormatGroup(KeyGroup group) =>
        $"#### {group.Title}\n\n{group.Summary}\n{(group.Rows.Count == 0 ? "" : $"\n{FormatTable(group.Rows)}")}";

    private static string FormatTable(IReadOnlyList<KeyRow> rows)
    {
        var columns = rows[0].AppliedBy.Length > 0 ? 5 : 4;
        string[][] lines =
        [
            ["key", "meaning", "default", "range", "apply by"],
            ["---", "---", "---", "---", "---"],
            .. rows.Select(static row => (string[])[$"`{row.Path}`", row.Meaning, row.Default, row.Range, row.AppliedBy]),
        ];
        return string.Concat(lines.Select(cells => $"| {string.Join(" | ", cells.Take(columns))} |\n"));
    }

    [GeneratedRegex(@"(?<start><!-- keys: (?<paths>[^\n]+) -->\n).*?(?=<!-- end -->)", RegexOptions.Singleline)]
    private static partial Regex Block();
}

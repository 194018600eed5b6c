using Xunit;

namespace Membership.Packages.Tests.Surface;

/// <summary>
/// Tests that every JSON document that <c>mbr</c> could print in an earlier release keeps its keys, their nesting and their types.
/// </summary>
public sealed class JsonKeyTests
{
    [Fact]
    public void Every_json_document_of_mbr_keeps_its_released_keys()
    {
        var current = JsonDocumentRecords.Describe(ProgramsUnderTest.LoadAssembly("mbr", "mbr"));

        ReleaseBaseline.AssertNothingRemoved("json-documents", current, FindUnmatched);
    }

    [Fact]
    public void An_added_key_or_document_is_compatible() => Assert.Empty(FindUnmatched([".a", ".a .b"], [".a .b .c", ".a .d", ".e"]));

    [Fact]
    public void A_renamed_key_is_not_hidden_by_another_document_that_has_it() =>
        Assert.Single(FindUnmatched([".a .b", ".a .b .c"], [".a .renamed", ".a .b .c"]));

    // Each released document needs its own current document that contains all its paths. This is a bipartite matching, solved with
    // augmenting paths.
    private static IEnumerable<string> FindUnmatched(string[] released, string[] current)
    {
        var documents = current.Select(line => line.Split(' ').ToHashSet()).ToList();
        var matches = new string[]?[documents.Count];
        foreach (var paths in released.Select(line => line.Split(' ')))
        {
            if (Match(paths, [])) continue;
            var nearest = documents.Where(document => !document.IsSupersetOf(paths)).MinBy(
                document => paths.Except(document).Count()) ?? [];
            yield return $"{string.Join(' ', paths.Except(nearest))}   in the document with {string.Join(' ', paths.Take(8))}";
        }

        bool Match(string[] paths, HashSet<int> tried)
        {
            for (var at = 0; at < documents.Count; at++)
            {
                if (!documents[at].IsSupersetOf(paths) || !tried.Add(at) || (matches[at] is { } other && !Match(other, tried))) continue;
                matches[at] = paths;
                return true;
            }

            return false;
        }
    }
}

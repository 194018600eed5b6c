using Membership.Configuration;
using Membership.Text;
using YamlDotNet.Core;

namespace Membership.Changes;

/// <summary>Says in one line what a version has changed. It names keys, resources and nodes, but no values. Does no I/O.</summary>
public static class ChangeSummary
{
    private const int ItemsMax = 6;

    /// <param name="before">The previous version, or null if this node lacks it.</param>
    /// <param name="after">The version to describe.</param>
    public static string Describe(BundleContent? before, BundleContent? after)
    {
        if (Parse(before) is not { } old || Parse(after) is not { } next) return "";
        List<string> items =
        [
            .. CompareList("node", old.Find("nodes"), next.Find("nodes")),
            .. CompareList("resource", old.Find("resources"), next.Find("resources")),
            .. ListChangedKeys(old, next).Except(["nodes", "resources"])
                .SelectMany(key => CompareSetting(key, old.Find(key), next.Find(key))),
            .. after!.ListSecretsChangedFrom(before).Select(static name => $"changed secret {name}"),   // not null: it was parsed
        ];
        return items.Count == 0 ? "changed no setting"
            : string.Join("; ", items.Take(ItemsMax)) + (items.Count > ItemsMax ? $"; and {items.Count - ItemsMax} more" : "");
    }

    private static MappingSpan? Parse(BundleContent? content)
    {
        try
        {
            return content is null ? null : YamlSpan.Read(TextFileDecoder.Decode(content.File)) as MappingSpan;
        }
        catch (YamlException)
        {
            return null;   // The version is listed without a summary.
        }
    }

    private static IEnumerable<string> CompareList(string kind, YamlSpan? before, YamlSpan? after)
    {
        var (old, next) = (Index(before), Index(after));
        foreach (var name in next.Keys.Union(old.Keys))
        {
            if (!old.TryGetValue(name, out var was)) yield return $"added {kind} {name}";
            else if (!next.TryGetValue(name, out var now)) yield return $"removed {kind} {name}";
            else if (ListChangedKeys(was, now).ToList() is [_, ..] keys) yield return $"changed {string.Join(", ", keys)} of {name}";
        }
    }

    private static IEnumerable<string> CompareSetting(string key, YamlSpan? before, YamlSpan? after) =>
        (before ?? after) is MappingSpan && !key.Contains('.', StringComparison.Ordinal)
            ? ListChangedKeys(before as MappingSpan, after as MappingSpan).SelectMany(
                inner => CompareSetting($"{key}.{inner}", (before as MappingSpan)?.Find(inner), (after as MappingSpan)?.Find(inner)))
            : [$"{(before is null ? "added" : after is null ? "removed" : "changed")} {key}"];

    private static Dictionary<string, MappingSpan> Index(YamlSpan? list) => ((list as SequenceSpan)?.Items ?? []).OfType<MappingSpan>()
        .DistinctBy(static item => item.GetScalarText("name")).ToDictionary(static item => item.GetScalarText("name") ?? "");

    private static IEnumerable<string> ListChangedKeys(MappingSpan? before, MappingSpan? after) =>
        (after?.Entries ?? []).Concat(before?.Entries ?? []).Select(static entry => (entry.Key as ScalarSpan)?.Text ?? "").Distinct()
            .Where(key => before?.Find(key)?.CanonicalForm != after?.Find(key)?.CanonicalForm);
}

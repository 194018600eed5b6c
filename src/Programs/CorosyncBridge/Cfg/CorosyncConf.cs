using System.Globalization;

namespace Membership.Corosync.Cfg;

/// <summary>A node of corosync.conf.</summary>
/// <param name="Id">Null if the file has no valid <c>nodeid</c>.</param>
/// <param name="Name">Null if the file has no name.</param>
/// <param name="Links">The addresses or host names, in the order of the link numbers.</param>
internal sealed record ListedNode(uint? Id, string? Name, IReadOnlyList<string> Links, ulong Votes)
{
    /// <summary>Identifies the node in two versions of the file.</summary>
    public string Key => Id is { } id ? $"{id}" : Label;

    public string Label => Name ?? (Links is [var first, ..] ? first : $"{Id}");
}

/// <summary>The parts of corosync.conf that cluster tools change before they call for a reload.</summary>
/// <param name="Version">The value of <c>totem.config_version</c>, or 0 as in corosync.</param>
internal sealed record CorosyncConf(ulong Version, IReadOnlyList<ListedNode> Nodes)
{
    private const int LinksMax = 8;

    /// <summary>Ignores every other line, valid or not, because the cluster does not run from this file.</summary>
    public static CorosyncConf Parse(IEnumerable<string> lines)
    {
        ulong version = 0;
        List<string> path = [];
        List<Dictionary<string, string>> nodes = [];
        foreach (var line in lines.Select(static line => line.Trim()).Where(static line => !line.StartsWith('#')))
        {
            if (line.EndsWith('{'))
            {
                path.Add(line[..^1].TrimEnd());
                if (path is ["nodelist", "node"]) nodes.Add([]);
            }
            else if (line == "}" && path.Count > 0) path.RemoveAt(path.Count - 1);
            else if (line.Split(':', 2, StringSplitOptions.TrimEntries) is [var key, var value])
            {
                if (path is ["nodelist", "node"]) nodes[^1][key] = value;
                else if (path is ["totem"] && key == "config_version") version = ParseNumber(value) ?? 0;
            }
        }

        return new CorosyncConf(version, [.. nodes.Select(ToNode)]);
    }

    private static ListedNode ToNode(Dictionary<string, string> entries) => new(
        ParseNumber(entries.GetValueOrDefault("nodeid")) is <= uint.MaxValue and var id ? (uint)id : null,
        entries.GetValueOrDefault("name"),
        [.. Enumerable.Range(0, LinksMax).Select(link => entries.GetValueOrDefault($"ring{link}_addr")).OfType<string>()],
        ParseNumber(entries.GetValueOrDefault("quorum_votes")) ?? 1);

    private static ulong? ParseNumber(string? text) =>
        ulong.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number) ? number : null;
}

using Membership.Configuration;

namespace Membership.Changes.Editing;

/// <summary>Edits the fence devices, the watchdogs and the witness of a configuration file.</summary>
public static class FenceEdits
{
    /// <summary>The agent name that selects the watchdog.</summary>
    private const string Watchdog = "watchdog";

    /// <summary>Adds a device as a new level, or to the node's last level. An equal device is not added again.</summary>
    public static YamlEditor WithFenceDevice(this YamlEditor editor, string node, string agent, string[] settings, bool joinsLastLevel)
    {
        var levels = ReadLevels(editor, node);
        var device = ResourceDefinition.ParseMap(agent == Watchdog ? null : "agent", agent, settings);
        if (agent == Watchdog) return editor.With(["nodes", node, Watchdog], device);
        if (levels.Exists(level => level.Exists(each => YamlEditor.Describe(each) == YamlEditor.Describe(device)))) return editor;
        if (!joinsLastLevel || levels.Count == 0) levels.Add([]);
        levels[^1].Add(device);
        return WithLevels(editor, node, levels);
    }

    /// <summary>Removes the devices of one agent, or all fence devices if the agent is null.</summary>
    public static YamlEditor WithoutFenceDevices(this YamlEditor editor, string node, string? agent)
    {
        var levels = ReadLevels(editor, node);
        if (agent == Watchdog) return Remove(editor, ["nodes", node, Watchdog], $"{node} has no watchdog");
        return levels.Sum(level => level.RemoveAll(device => agent is null || (device as MappingSpan)?.GetScalarText("agent") == agent)) > 0
            ? WithLevels(editor, node, levels.FindAll(static level => level.Count > 0))
            : throw new ChangeException(ChangeError.BadArgument, $"{node} has no {agent ?? "fence"} device");
    }

    public static YamlEditor WithoutWitness(this YamlEditor editor) => Remove(editor, ["quorum", "witness"], "the cluster has no witness");

    private static YamlEditor Remove(YamlEditor editor, string[] path, string ifMissing) =>
        editor.Find(path) is null ? throw new ChangeException(ChangeError.BadArgument, ifMissing) : editor.With(path, null);

    private static List<List<YamlSpan>> ReadLevels(YamlEditor editor, string node) => editor.Find(["nodes", node]) is null
        ? throw new ChangeException(ChangeError.NoSuchNode, string.Join(", ", editor.ListNames("nodes")), node)
        : ListItems(editor.Find(["nodes", node, "fence"])).ConvertAll(ListItems);

    private static YamlEditor WithLevels(YamlEditor editor, string node, List<List<YamlSpan>> levels) => editor.With(
        ["nodes", node, "fence"],
        levels switch
        {
            [] => null,
            [[var only]] => only,
            _ => YamlEditor.CreateList(levels.Select(static level => level is [var device] ? device : YamlEditor.CreateList(level))),
        });

    private static List<YamlSpan> ListItems(YamlSpan? value) => value is SequenceSpan list ? [.. list.Items] : value is null ? [] : [value];
}

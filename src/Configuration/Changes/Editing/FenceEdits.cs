using Membership.Configuration;
using Membership.Settings;

namespace Membership.Changes.Editing;

/// <summary>Edits the fence devices, the watchdogs and the witness of a configuration file.</summary>
public static class FenceEdits
{
    /// <summary>The agent name that selects the watchdog.</summary>
    private const string Watchdog = "watchdog";

    private const string OffWithin = "off_within";

    /// <summary>Returns true if the daemon would accept the program as a fence agent, so that it may be asked for its metadata.</summary>
    public static bool IsPowerAgent(string agent, string[] settings) =>
        FenceAgents.CutsPower(agent) || (agent != Watchdog && settings.Contains("cuts=power"));

    /// <summary>Adds a device to the level of the node's other outlets, or else as a new level. No device is added twice.</summary>
    /// <param name="joinsLastLevel">True to add any device to the node's last level.</param>
    /// <param name="metadata">The agent's metadata, from which <c>off_within</c> follows unless it is set. Null if unknown.</param>
    public static YamlEditor WithFenceDevice(
        this YamlEditor editor, string node, string agent, string[] settings, bool joinsLastLevel, FenceAgentMetadata? metadata)
    {
        var levels = ReadLevels(editor, node);
        var device = ResourceDefinition.ParseMap(agent == Watchdog ? null : "agent", agent, settings);
        if (agent == Watchdog) return editor.With(["nodes", node, Watchdog], device);
        if (levels.Find(each => each.Exists(IsSameDevice)) is { } present)
        {
            var index = present.FindIndex(IsSameDevice);
            if (device.Find(OffWithin) is null || YamlEditor.Describe(present[index]) == YamlEditor.Describe(device)) return editor;
            present[index] = device;
            return WithLevels(editor, node, levels);
        }

        var added = ToDevice(device);
        var level = joinsLastLevel ? levels.LastOrDefault()
            : device.GetScalarText("as_fallback") is "true" or "True" or "TRUE" ? null
            : levels.FindLast(each => each.Exists(other => PowerOutlets.MayFeedOneSupplyEach(added, ToDevice(other))));
        if (level is null) levels.Add(level = []);
        AddToLevel(level, device, PowerOffTime.Estimate(added, metadata) ?? PowerOffTime.Typical);
        return WithLevels(editor, node, levels);

        bool IsSameDevice(YamlSpan other) =>
            other is MappingSpan map && YamlEditor.Describe(WithoutOffWithin(map)) == YamlEditor.Describe(WithoutOffWithin(device));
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

    /// <summary>The outlets of one address are switched in sequence, so the time that was right for the others grows too.</summary>
    private static void AddToLevel(List<YamlSpan> level, MappingSpan device, PowerOffTime time)
    {
        var address = ToDevice(device).Address;
        var others = level.Index().Where(each => ToDevice(each.Item).Address == address).ToList();
        var (before, after) = (Format(time.ForOutlets(others.Count)), Format(time.ForOutlets(others.Count + 1)));
        foreach (var (index, other) in others)
        {
            if (other is MappingSpan map && (map.GetScalarText(OffWithin) ?? before) == before) level[index] = WithOffWithin(map, after);
        }

        level.Add(device.Find(OffWithin) is null ? WithOffWithin(device, after) : device);

        static string Format(PowerOffTime total) => $"{(long)total.RecommendedOffTimeout.TotalSeconds}s";
    }

    private static MappingSpan WithoutOffWithin(MappingSpan device) =>
        device with { Entries = [.. device.Entries.Where(static entry => entry.Key is not ScalarSpan { Text: OffWithin })] };

    private static MappingSpan WithOffWithin(MappingSpan device, string time) => device with
    {
        Entries = [.. WithoutOffWithin(device).Entries, new(YamlEditor.CreateScalar(OffWithin), YamlEditor.CreateScalar(time))],
    };

    /// <summary>Reads the agent and its parameters. The daemon validates them.</summary>
    private static FenceDevice ToDevice(YamlSpan item)
    {
        Dictionary<string, string> values = [];
        foreach (var entry in (item as MappingSpan)?.Entries ?? [])
        {
            if (entry is { Key: ScalarSpan key, Value: ScalarSpan value }) values[key.Text] = value.Text;
        }

        return new FenceDevice(values.GetValueOrDefault("agent", ""), values, null, TimeSpan.Zero, false);
    }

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

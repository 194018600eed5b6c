using Membership.Links;
using Membership.Quorum;

namespace Membership.Daemon.Configuration;

/// <content>What makes a machine certainly off: devices that cut its power, and its watchdog.</content>
internal sealed partial class ConfigurationReader
{
    /// <summary>Most levels of one machine, and most devices of one level.</summary>
    private const int FenceDevicesMax = 8;

    private const string FenceRemedy = "Write for example fence: { agent: fence_ipmilan, ip: 10.0.9.11, username: ha, secret_file: ipmi.secret }.";

    private const string NoParameterName = "is not the name of a parameter: letters, digits, underscores and dashes. Rename it.";

    /// <summary>A key of the device only where its value is a map: as a plain value it has always been passed to the agent.</summary>
    private const string SecretFilesKey = "secret_files";

    private static readonly TimeSpan OffWithin = TimeSpan.FromSeconds(10);

    /// <summary>What the file says of a device itself; every other word goes to the agent.</summary>
    private static readonly string[] DeviceWords = ["agent", "secret_file", "off_within", "after", "cuts"];

    /// <summary>Parameters of agents that would make them do or believe something else than they are asked for, each with the reason.</summary>
    private static readonly Dictionary<string, string> RefusedParameters = new(StringComparer.Ordinal)
    {
        ["action"] = "is not for the file: the agent is told what to do each time it is called. Delete it.",
        ["option"] = "is not for the file: the agent is told what to do each time it is called. Delete it.",
        ["method"] = "is not for the file: the machine is always switched off, asked for, and only then switched on. Delete it.",
        ["help"] = "makes the agent print its help in place of an answer. Delete it.",
        ["version"] = "makes the agent print its version in place of an answer. Delete it.",
        ["delay"] = "would make each answer late. Delete it: fencing.delay says who waits for whom.",
        ["missing_as_off"] = "would take a mistyped plug for a machine that is off. Delete it.",
        ["password"] = "stands in a file that others may read. Write the password alone into a file of mode 0600, and name that: secret_file: NAME.",
        ["passwd"] = "stands in a file that others may read. Write the password alone into a file of mode 0600, and name that: secret_file: NAME.",
    };

    private List<IReadOnlyList<FenceDevice>> ReadFence(MapBinder node)
    {
        if (node.Find("fence") is YamlMap only) return ReadDevice(node, only, node.PathOf("fence")) is { } device ? [[device]] : [];
        List<IReadOnlyList<FenceDevice>> levels = [];
        var items = node.List("fence", FenceRemedy);
        CheckCount(node.At("fence"), node.PathOf("fence"), items.Count);
        for (var i = 0; i < items.Count; i++)
        {
            var path = $"{node.PathOf("fence")}[{i}]";
            if (items[i] is not YamlList together)
            {
                if (ReadDevice(node, items[i], path) is { } device) levels.Add([device]);
                continue;
            }

            CheckCount(together, path, together.Items.Count);
            FenceDevice[] level = [.. together.Items.Select((item, at) => ReadDevice(node, item, $"{path}[{at}]")).OfType<FenceDevice>()];
            if (level.Length > 0) levels.Add(level);
        }
        WarnOfSupplies(node, levels);
        return levels;

        void CheckCount(YamlNode at, string path, int count)
        {
            if (node.Find("fence") is YamlList && count is 0 or > FenceDevicesMax) _mistakes.Add(at, path, $"is a list of {count}, not of 1 to {FenceDevicesMax} devices. {FenceRemedy}");
        }
    }

    /// <summary>The supplies of one machine, written as alternatives, would let it run on while one of them is off.</summary>
    private static void WarnOfSupplies(MapBinder node, List<IReadOnlyList<FenceDevice>> levels)
    {
        if (levels.SelectMany(static level => level.Select(static device => device.Agent).Distinct()).GroupBy(static agent => agent).FirstOrDefault(static same => same.Count() > 1) is { } twice)
            node.Warn("fence", $"has {Printable.Text(twice.Key)} in {twice.Count()} levels, and the machine counts as off when one of them is. Where each cuts one of several supplies, write them as one level: fence: [[{{ ... }}, {{ ... }}]].");
    }

    private FenceDevice? ReadDevice(MapBinder node, YamlNode item, string path)
    {
        string[] words = item is YamlMap written ? [.. written.Entries.Select(static entry => entry.Key.Text)] : [];
        if (node.Map(item, path, FenceRemedy, [.. DeviceWords, .. words]) is not { } map) return null;
        var agent = ReadAgent(map);
        var parameters = ReadParameters(map, (YamlMap)item);   // a map, as just seen
        var secret = map.File("secret_file", _directory, "Write the password alone into a file of mode 0600 beside this one, and name it.");
        var offWithin = map.Duration("off_within", TimeSpan.FromSeconds(1), PowerOffTime.OffWithinMax, OffWithin);
        var device = new FenceDevice(agent, parameters, secret, offWithin, map.Choice("after", false, ("on", false), ("off", true)))
        {
            HasOffWithin = map.Find("off_within") is not null,
            Source = (path, item.Line, item.Column),
        };
        if (map.Find(SecretFilesKey) is YamlMap files) device = device with { SecretFiles = ReadSecretFiles(map, files, device) };
        CheckAgent(map, device);
        return device;
    }

    private SortedDictionary<string, string> ReadSecretFiles(MapBinder map, YamlMap written, FenceDevice device)
    {
        const string Remedy = "Write the secret alone into a file of mode 0600, and name it: secret_files: { community: snmp.secret }.";
        string[] names = [.. written.Entries.Select(static entry => entry.Key.Text)];
        var entries = new MapBinder(written, map.PathOf(SecretFilesKey), _mistakes, names);
        SortedDictionary<string, string> files = new(StringComparer.Ordinal);
        foreach (var name in names.Distinct())
        {
            var isRefused = FenceAgents.FalseOffCase(name) is not null
                || (RefusedParameters.ContainsKey(name) && !FenceAgents.IsSecret(name));
            var isRepeated = device.Provides(name) || files.Keys.Any(other => FenceAgents.IsSameParameter(other, name));
            if (!IsParameterName(name)) entries.Add(name, NoParameterName);
            else if (isRefused) entries.Add(name, "is not a secret, and cannot be set for a fence device. Delete it.");
            else if (isRepeated) entries.Add(name, "is already set for this device. Delete one of the two.");
            else if (entries.File(name, _directory, Remedy) is { } file) files[name] = file;
        }
        return files;
    }

    private static bool IsParameterName(string name) =>
        name.Length > 0 && name.All(static c => char.IsAsciiLetterOrDigit(c) || c is '_' or '-');

    private static string ReadAgent(MapBinder map)
    {
        const string Form = "the name or the absolute path of a fence agent";
        const string Remedy = "Write for example agent: fence_ipmilan.";
        map.Require("agent", Remedy);
        var isSaid = map.Choice("cuts", false, ("power", true));
        if (map.Text("agent", Form, Remedy) is not { } agent) return "";
        var isName = agent.Length > 0 && agent.All(static c => char.IsAsciiLetterOrDigit(c) || c is '_' or '-' or '.') && agent[0] != '.';
        if (!isName && !(IsPassable(agent) && IsProgram(agent)))
        {
            map.Add("agent", $"is {Printable.Value(agent)}, not {Form}. {Remedy}");
            return "";
        }

        var shown = Printable.Value(agent);
        if (FenceAgents.DoesInstead(agent) is { } instead)
            map.Add("agent", $"is {shown}, which does not make certain that a machine is off: {instead}. Name an agent that does, like fence_ipmilan or fence_apc.");
        else if (!isSaid && !FenceAgents.CutsPower(agent))
            map.Add("agent", $"is {shown}, of which nobody here knows what it does to a machine. {(NearestKey.Of(agent, FenceAgents.Names) is { } nearest ? $"Did you mean {nearest}? " : "")}If it cuts the power, so that nothing runs there any more, write beside it: cuts: power.");
        return agent;
    }

    private SortedDictionary<string, string> ReadParameters(MapBinder map, YamlMap written)
    {
        SortedDictionary<string, string> parameters = new(StringComparer.Ordinal);
        foreach (var (key, value) in written.Entries.Where(static entry => !DeviceWords.Contains(entry.Key.Text)))
        {
            var path = map.PathOf(key.Text);
            if (key.Text == SecretFilesKey && value is YamlMap) continue;
            if (RefusedParameters.TryGetValue(key.Text, out var why)) _mistakes.Add(key, path, why);
            else if (!IsParameterName(key.Text)) _mistakes.Add(key, path, NoParameterName);
            else if (map.Scalar(value, path, "a text", "Write one value.") is not { } text) continue;
            else if (!IsPassable(text) || text.AsSpan().ContainsAny('\n', '\r')) _mistakes.Add(value, path, "has a character that no agent can be given. Delete it.");
            else parameters.TryAdd(key.Text, text);   // a second one is a mistake already told
        }
        return parameters;
    }

    private static WatchdogConfiguration? ReadWatchdog(MapBinder node)
    {
        const string Form = "the absolute path of a watchdog";
        const string Remedy = "Write for example watchdog: { device: /dev/watchdog }.";
        if (node.Map("watchdog", Remedy, "device", "trusted") is not { } map) return null;
        map.Require("device", Remedy);
        var device = map.Text("device", Form, Remedy) ?? "";
        if (device.Length > 0 && !(IsPassable(device) && IsProgram(device))) map.Add("device", $"is {Printable.Value(device)}, not {Form}. {Remedy}");
        return new WatchdogConfiguration(device, map.Flag("trusted", false));
    }

    private static FencingConfiguration ReadFencing(MapBinder file, List<NodeConfiguration> nodes, TimingConfiguration timing)
    {
        var map = file.Map("fencing", "Write for example fencing: { delay: 15s }, or delete the line.", "delay", "for_locks");
        var isPair = nodes.Count == 2;
        var off = isPair ? nodes.Max(static node => node.OffWithin) : TimeSpan.Zero;
        // Who waits must be off before its own turn comes, though the other one may have noticed the cut later: else both end up off.
        var view = timing.DetectionWorstCase - timing.LinkDown;
        var least = off > TimeSpan.Zero ? view + off : TimeSpan.Zero;
        var fallback = TimeSpan.FromSeconds(Math.Max(FencingConfiguration.Default.Delay.TotalSeconds, Math.Ceiling(least.TotalSeconds)));
        if (map is null) return new FencingConfiguration(fallback, false);
        var delay = map.Duration("delay", TimeSpan.Zero, TimeSpan.FromHours(1), fallback);
        if (delay < least)
            map.Add("delay", $"is {Units.Text(delay)}, below {Units.Text(least)}: a new view may come {Units.Text(view)} later on one side than on the other, and the devices of one node may take {Units.Text(off)} (off_within); with less both nodes could switch each other off. Raise it, or delete the line (default {Units.Text(fallback)}).");
        return new FencingConfiguration(delay, map.Flag("for_locks", false));
    }

    private static void WarnOfPair(MapBinder file, List<NodeConfiguration> nodes, QuorumConfiguration quorum)
    {
        if (nodes is not [var one, var other]) return;
        if (one.Fence.Count == 0 != (other.Fence.Count == 0))
        {
            var (with, without) = one.Fence.Count > 0 ? (one.Name, other.Name) : (other.Name, one.Name);
            file.Warn("nodes", $"has a power device for {Printable.Text(with)} and none for {Printable.Text(without)}: only {Printable.Text(with)} can be switched off, also where it is the healthy one. Write fence: for both.");
        }
        if (!ProvesByWatchdog(nodes, quorum) && nodes.Exists(static node => node.Watchdog is not null))
            file.Warn("nodes", "has a watchdog, which proves nothing in quorum.mode two-node without a witness: a node that is cut off goes on and feeds it. Add a witness, or write fence: for both nodes.");
    }

    /// <summary>Only who loses its lease when it is cut off is reset by its watchdog.</summary>
    private static bool ProvesByWatchdog(List<NodeConfiguration> nodes, QuorumConfiguration quorum) => nodes.Count > 2 || quorum.Mode != QuorumMode.TwoNode || quorum.Witness is not null;

    /// <summary>What is exclusive waits for a person after the loss of a machine that nothing proves to be off.</summary>
    private static void WarnOfWaiting(MapBinder map, Failover.ResourceSpec resource, List<NodeConfiguration> nodes, QuorumConfiguration quorum)
    {
        if (!resource.Exclusive) return;
        NodeId[] unproved =
        [
            .. nodes.Where(node => (resource.Only.Count == 0 || resource.Only.Contains(node.Id)) && node.Fence.Count == 0 && !(node.Watchdog is not null && ProvesByWatchdog(nodes, quorum))).Select(static node => node.Id),
        ];
        if (unproved.Length == 0 || resource.Only.Count == 1) return;
        var names = Printable.Text(NamesOf(unproved, nodes), 200);
        map.Warn("exclusive", $"is true, and {names} {(unproved.Length == 1 ? "has" : "have")} neither a power device nor a watchdog that proves anything: after the loss of such a machine {resource.Name} waits until you type mbr node confirm-down. Write fence: or watchdog: for {(unproved.Length == 1 ? "it" : "them")}.");
    }
}

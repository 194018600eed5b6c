using Membership.Links;
using Membership.Quorum;
using Membership.Settings;
using static Membership.Configuration.SharedResourceKeys;

namespace Membership.Configuration;

/// <content>Parses the fencing settings: each node's fence devices and watchdog, and the <c>fencing</c> section.</content>
public sealed partial class ConfigurationReader
{
    private const string FenceRemedy = "Example: fence: { agent: fence_ipmilan, ip: 10.0.9.11, username: ha, secret_file: ipmi.secret }.";

    private const string InvalidParameterNameText = "is not a valid parameter name. Use only letters, digits, underscores and dashes.";

    /// <summary>
    /// This key is reserved only if its value is a map. For compatibility, a scalar value is passed to the agent as a parameter.
    /// </summary>
    internal const string SecretFilesKey = "secret_files";

    /// <summary>The device keys that the daemon interprets itself. All other keys are passed to the agent.</summary>
    internal static readonly string[] FenceDeviceKeys =
        [.. NodeKeys.FenceDevice.Keys.Select(static key => key.Name).Where(static name => name != SecretFilesKey)];

    /// <summary>
    /// The agent parameters that are not allowed because they would change the agent's action or result, or expose a password. Each maps to
    /// its error message.
    /// </summary>
    private static readonly Dictionary<string, string> ForbiddenAgentParameters = new(StringComparer.Ordinal)
    {
        ["action"] = "is not allowed: the action is passed to the agent on each call. Delete it.",
        ["option"] = "is not allowed: the action is passed to the agent on each call. Delete it.",
        ["method"] = "is not allowed: a node is always powered off, verified, and only then powered on. Delete it.",
        ["help"] = "is not allowed: the agent would print its help instead of a result. Delete it.",
        ["version"] = "is not allowed: the agent would print its version instead of a result. Delete it.",
        ["delay"] = "is not allowed: it would delay every call to the agent. Delete it, and use fencing.delay to prevent a fence race.",
        ["missing_as_off"] = "is not allowed: the agent would report a mistyped plug as a node that is off. Delete it.",
        ["password"] = "is not allowed, because other users may be able to read this file. "
            + "Put the password in its own file with mode 0600 and set secret_file: NAME.",
        ["passwd"] = "is not allowed, because other users may be able to read this file. "
            + "Put the password in its own file with mode 0600 and set secret_file: NAME.",
    };

    private List<IReadOnlyList<FenceDevice>> ReadFencingLevels(YamlMapBinder node)
    {
        if (node.Find("fence") is YamlMap only) return ReadFenceDevice(node, only, node.PathOf("fence")) is { } device ? [[device]] : [];
        List<IReadOnlyList<FenceDevice>> levels = [];
        var items = node.ReadList("fence", FenceRemedy);
        CheckCount(node.LocationOf("fence"), node.PathOf("fence"), items.Count);
        for (var i = 0; i < items.Count; i++)
        {
            var path = $"{node.PathOf("fence")}[{i}]";
            if (items[i] is not YamlList levelDevices)
            {
                if (ReadFenceDevice(node, items[i], path) is { } device) levels.Add([device]);
                continue;
            }

            CheckCount(levelDevices, path, levelDevices.Items.Count);
            FenceDevice[] level =
                [.. levelDevices.Items.Select((item, at) => ReadFenceDevice(node, item, $"{path}[{at}]")).OfType<FenceDevice>()];
            if (level.Length > 0) levels.Add(level);
        }
        return levels;

        void CheckCount(YamlNode at, string path, int count)
        {
            if (node.Find("fence") is YamlList && count is 0 or > ConfigurationLimits.FenceDevicesMax)
                _errors.Add(at, path, $"has {count} entries, but must have 1 to {ConfigurationLimits.FenceDevicesMax}. {FenceRemedy}");
        }
    }

    private FenceDevice? ReadFenceDevice(YamlMapBinder node, YamlNode item, string path)
    {
        string[] keys = item is YamlMap yaml ? [.. yaml.Entries.Select(static entry => entry.Key.Text)] : [];
        if (node.ReadSection(item, path, FenceRemedy, NodeKeys.FenceDevice, keys) is not { } map) return null;
        var agent = ReadFenceAgent(map);
        var parameters = ReadAgentParameters(map, (YamlMap)item);   // the check above ensures that item is a map
        var secret = map.ReadFilePath(
            "secret_file", _directory,
            "Put the password in its own file with mode 0600 next to the configuration file, and give that file's name here.");
        var device = new FenceDevice(agent, parameters, secret, map.ReadDuration("off_within"), map.ReadWord("after") == "off")
        {
            HasDefaultOffTimeout = map.Find("off_within") is null,
            IsFallback = map.ReadFlag("as_fallback"),
            SourceLocation = (path, item.Line, item.Column),
        };
        if (map.Find(SecretFilesKey) is YamlMap files) device = device with { SecretFiles = ReadSecretFiles(map, files, device) };
        CheckFenceAgent(map, device);
        return device;
    }

    private SortedDictionary<string, string> ReadSecretFiles(YamlMapBinder map, YamlMap yaml, FenceDevice device)
    {
        const string Remedy = "Put the secret in its own file with mode 0600 and refer to it: secret_files: { community: snmp.secret }.";
        string[] names = [.. yaml.Entries.Select(static entry => entry.Key.Text)];
        var entries = new YamlMapBinder(yaml, map.PathOf(SecretFilesKey), _errors, names);
        SortedDictionary<string, string> files = new(StringComparer.Ordinal);
        foreach (var name in names.Distinct())
        {
            var isForbidden = FenceAgents.DescribeFalseOffRisk(name) is not null
                || (ForbiddenAgentParameters.ContainsKey(name) && !FenceAgents.IsSecretParameter(name));
            var isRepeated = device.ProvidesParameter(name) || files.Keys.Any(other => FenceAgents.IsSameParameter(other, name));
            if (!IsParameterName(name)) entries.AddError(name, InvalidParameterNameText);
            else if (isForbidden) entries.AddError(name, "is not a secret, and cannot be set for a fence device. Delete it.");
            else if (isRepeated) entries.AddError(name, "is already set for this device. Delete one of the two.");
            else if (entries.ReadFilePath(name, _directory, Remedy) is { } file) files[name] = file;
        }
        return files;
    }

    private static bool IsParameterName(string name) =>
        name.Length > 0 && name.All(static c => char.IsAsciiLetterOrDigit(c) || c is '_' or '-');

    private static string ReadFenceAgent(YamlMapBinder map)
    {
        const string Form = "the name or the absolute path of a fence agent";
        const string Remedy = "Example: agent: fence_ipmilan.";
        map.Require("agent", Remedy);
        var declaresPowerCut = map.ReadWord("cuts") == "power";
        if (map.ReadString("agent", Form, Remedy) is not { } agent) return "";
        var isName = agent.Length > 0 && agent.All(static c => char.IsAsciiLetterOrDigit(c) || c is '_' or '-' or '.') && agent[0] != '.';
        if (!isName && !(IsValidProcessArgument(agent) && IsAbsoluteFilePath(agent)))
        {
            map.AddError("agent", $"is {Printable.Quote(agent)}, but must be {Form}. {Remedy}");
            return "";
        }

        var shown = Printable.Quote(agent);
        if (FenceAgents.DescribeLimitation(agent) is { } limitation)
            map.AddError(
                "agent",
                $"is {shown}, which cannot guarantee that a node is powered off: {limitation}. "
                + $"Use a power fencing agent such as fence_ipmilan or fence_apc.");
        else if (!declaresPowerCut && !FenceAgents.CutsPower(agent))
            map.AddError(
                "agent",
                $"is {shown}, an unknown fence agent. "
                + $"{(SpellingSuggester.FindClosest(agent, FenceAgents.PowerAgentNames) is { } nearest ? $"Did you mean {nearest}? " : "")}If this agent really powers the node off, add cuts: power to the device.");
        return agent;
    }

    private SortedDictionary<string, string> ReadAgentParameters(YamlMapBinder map, YamlMap yaml)
    {
        SortedDictionary<string, string> parameters = new(StringComparer.Ordinal);
        foreach (var (key, value) in yaml.Entries.Where(static entry => !FenceDeviceKeys.Contains(entry.Key.Text)))
        {
            var path = map.PathOf(key.Text);
            if (key.Text == SecretFilesKey && value is YamlMap) continue;
            if (ForbiddenAgentParameters.TryGetValue(key.Text, out var why)) _errors.Add(key, path, why);
            else if (!IsParameterName(key.Text)) _errors.Add(key, path, InvalidParameterNameText);
            else if (map.ReadScalar(value, path, "a string", "Use a single value.") is not { } text) continue;
            else if (!IsValidProcessArgument(text) || text.AsSpan().ContainsAny('\n', '\r'))
                _errors.Add(value, path, "contains a character that cannot be passed to a fence agent. Remove the character.");
            else parameters.TryAdd(key.Text, text);   // a duplicate key has already been reported
        }
        return parameters;
    }

    private static WatchdogConfiguration? ReadWatchdog(YamlMapBinder node)
    {
        const string Form = "the absolute path of a watchdog device";
        const string Remedy = "Example: watchdog: { device: /dev/watchdog }.";
        if (node.ReadSection("watchdog", Remedy) is not { } map) return null;
        map.Require("device", Remedy);
        var device = map.ReadString("device", Form, Remedy) ?? "";
        if (device.Length > 0 && !(IsValidProcessArgument(device) && IsAbsoluteFilePath(device)))
            map.AddError("device", $"is {Printable.Quote(device)}, but must be {Form}. {Remedy}");
        return new WatchdogConfiguration(device, map.ReadFlag("trusted"));
    }

    private static FencingConfiguration ReadFencingSection(YamlMapBinder file, List<NodeConfiguration> nodes, TimingConfiguration timing)
    {
        var map = file.ReadSection("fencing", "Use a value such as fencing: { delay: 15s }, or delete the line.");
        var configured = map?.Find("delay") is null ? (TimeSpan?)null : map.ReadDuration("delay", TimeSpan.Zero);
        var (delay, earlierDelay) = (GetDelay(nodes), GetDelay(nodes.ConvertAll(Version7Fencing.WithEarlierTimes)));
        return new FencingConfiguration(delay, map?.ReadFlag("for_locks") == true)
        {
            Version7Delay = earlierDelay == delay ? null : earlierDelay,
            IsDelayRefusedByVersion7 = configured < earlierDelay,
        };

        // Prevents a fence race. The waiting node must be powered off before its delay ends, even if its peer detects the partition later.
        // Otherwise both nodes could end up off.
        TimeSpan GetDelay(List<NodeConfiguration> targets)
        {
            var wanted = configured ?? FencingConfiguration.Default.Delay;
            var fencingTime = targets.Count == 2 ? targets.Max(static node => node.MaxFencingTime) : TimeSpan.Zero;
            var minimum = fencingTime + timing.MaxFailureDetectionTime - timing.LinkDownTimeout;
            return fencingTime == TimeSpan.Zero || wanted >= minimum ? wanted : TimeSpan.FromSeconds(Math.Ceiling(minimum.TotalSeconds));
        }
    }

    private static void WarnOfTwoNodeFencing(YamlMapBinder file, List<NodeConfiguration> nodes, QuorumConfiguration quorum)
    {
        if (nodes is not [var one, var other]) return;
        if (one.FencingLevels.Count == 0 != (other.FencingLevels.Count == 0))
        {
            var (with, without) = one.FencingLevels.Count > 0 ? (one.Name, other.Name) : (other.Name, one.Name);
            file.AddWarning(
                WarningKind.FenceMissing, "nodes",
                $"has a fence device for {Printable.Escape(with)} but none for {Printable.Escape(without)}. "
                + $"Only {Printable.Escape(with)} can be fenced, even when it is the healthy node. Configure fence: for both nodes.");
        }
        if (!IsSelfFencingEffective(nodes, quorum) && nodes.Exists(static node => node.Watchdog is not null))
            file.AddWarning(
                WarningKind.FenceMissing, "nodes",
                "has a watchdog, but self-fencing does not work in quorum.mode two-node without a witness: "
                + "an isolated node stays quorate and keeps feeding its watchdog. Add a witness, or configure fence: for both nodes.");
    }

    /// <summary>
    /// Returns true if watchdog self-fencing works with this quorum setup. A watchdog resets an isolated node only if isolation makes the
    /// node lose its lease.
    /// </summary>
    private static bool IsSelfFencingEffective(List<NodeConfiguration> nodes, QuorumConfiguration quorum) =>
        nodes.Count > 2 || quorum.Mode != QuorumMode.TwoNode || quorum.Witness is not null;

    /// <summary>
    /// Warns if an exclusive resource can run on a node without fencing. If that node fails, the resource stays blocked until an operator
    /// confirms that the node is down.
    /// </summary>
    private static void WarnOfUnfencedNodes(
        YamlMapBinder map, Failover.ResourceSpec resource, List<NodeConfiguration> nodes, QuorumConfiguration quorum)
    {
        if (!resource.Exclusive || resource.IsProtectedByDefault) return;
        NodeId[] unfenced =
        [
            .. nodes
                .Where(node =>
                    resource.MayRunOn(node.Id) && node.FencingLevels.Count == 0
                    && !(node.Watchdog is not null && IsSelfFencingEffective(nodes, quorum)))
                .Select(static node => node.Id),
        ];
        if (unfenced.Length == 0 || resource.Only.Count == 1) return;
        var names = Printable.Escape(FormatNodeNames(unfenced, nodes), 200);
        var those = unfenced.Length == 1 ? "that node" : "those nodes";
        map.AddWarning(
            WarningKind.FenceMissing, "exclusive",
            $"is true, but {names} {(unfenced.Length == 1 ? "has" : "have")} no fence device and no effective watchdog. "
            + $"If such a node fails, {resource.Name} stays blocked until you run mbr node confirm-down. "
            + (IsSelfFencingEffective(nodes, quorum)
                ? $"Configure fence: or watchdog: for {those}."
                : $"Configure fence: for {those}, or add a witness, without which a watchdog does not work in a pair."));
    }
}

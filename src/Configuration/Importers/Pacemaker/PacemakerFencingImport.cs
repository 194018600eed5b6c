using Membership.Import.Pacemaker.Resources;

namespace Membership.Import.Pacemaker;

/// <summary>
/// Assigns Pacemaker's fence devices to the nodes imported from corosync.conf. The result is a pure function of the inputs.
/// </summary>
internal sealed class PacemakerFencingImport
{
    /// <summary>An importable fence device, with the plug of each node that it fences, keyed by node name.</summary>
    private sealed record UsableDevice(FenceDeviceDefinition Definition, Dictionary<string, string> Plugs);

    private readonly IReadOnlyList<ImportedNode> _nodes;
    private readonly PacemakerFile _file;
    private readonly List<ImportNote> _notes;
    private readonly SourceSettings _properties;
    private readonly PacemakerNodeMatcher _nodeMatcher;
    private readonly PacemakerFencingTopology _topology;
    private readonly PacemakerFenceTargetResolver _targetResolver;
    private readonly FenceDeviceBuilder _deviceBuilder = new();
    private readonly OrderedDictionary<string, UsableDevice> _usableDevices = new(StringComparer.Ordinal);
    private readonly HashSet<string> _nonPowerDevices = new(StringComparer.Ordinal);
    private readonly HashSet<string> _idleDevices = new(StringComparer.Ordinal);   // Disabled, or only for hosts outside the cluster.
    private readonly HashSet<(string Device, string Node)> _usedDeviceNodePairs = [];
    private readonly HashSet<string> _usedWithoutTopology = new(StringComparer.Ordinal);

    private PacemakerFencingImport(IReadOnlyList<ImportedNode> nodes, PacemakerFile file, List<ImportNote> notes)
    {
        (_nodes, _file, _notes) = (nodes, file, notes);
        _properties = new SourceSettings(file.Properties);
        _nodeMatcher = new PacemakerNodeMatcher(nodes, file.Nodes);
        _topology = new PacemakerFencingTopology(nodes, file, _nodeMatcher, notes);
        _targetResolver = new PacemakerFenceTargetResolver(nodes, _nodeMatcher, _topology);
    }

    private ImportSourceLine WholeFileOrigin => new(_file.Name, 0, "");

    /// <summary>
    /// Returns the configuration with the fence devices added, and reports the elements that no import reads. The result must not be
    /// used if an error was reported.
    /// </summary>
    /// <param name="agents">The parameter names accepted by each installed fence agent.</param>
    public static ImportedConfiguration AddTo(
        ImportedConfiguration configuration, PacemakerFile file, List<ImportNote> notes,
        IReadOnlyDictionary<string, IReadOnlySet<string>>? agents = null)
    {
        var import = new PacemakerFencingImport(configuration.Nodes, file, notes);
        import.ReadDevices(agents);
        configuration = configuration with { Nodes = [.. configuration.Nodes.Select(import.WithFenceDevices)] };
        import.ReportUnusedDevices();
        configuration = import.WithFencingDelay(configuration);
        if (!notes.Exists(static note => note.IsError))
            FenceDeviceValidator.Validate(
                configuration.Nodes, import.WholeFileOrigin, configuration.QuorumSettings.Any(static each => each.Key == "witness"),
                import.ListLostDevices(), notes);
        PacemakerSkippedItems.Report(file, import._properties, import._nodeMatcher, notes);
        return configuration;
    }

    private void ReadDevices(IReadOnlyDictionary<string, IReadOnlySet<string>>? agents)
    {
        if (_file.FenceDevices.Count == 0)
        {
            Report(WholeFileOrigin, ImportNoteSeverity.Decision, "the Pacemaker configuration has no stonith resource");
            return;
        }
        if (ConsumeProperty("enabled").Exists(static each => each.Value.ToLowerInvariant() is "false" or "off" or "no" or "n" or "0"))
            Report(WholeFileOrigin, ImportNoteSeverity.Decision,
                "stonith-enabled is false: Pacemaker did not use its fence devices, but the new cluster will. "
                + "Test each with mbr fence test NODE, or remove the fence: entries");
        var timeout = FenceTimeouts.ParseLongest(ConsumeProperty("timeout"), (kind, text) => Report(WholeFileOrigin, kind, text));
        var staysOff = ConsumeProperty("action").Exists(static each => each.Value is "off" or "poweroff");
        var ids = new HashSet<string>(StringComparer.Ordinal);
        foreach (var device in _file.FenceDevices)
        {
            if (!ids.Add(device.Name))
                Report(device.Origin, ImportNoteSeverity.Mistake, "another device has the same id; rename or delete one");
            else if (StonithPlugins.DescribeNonPowerBehavior(device.Type) is { } instead && _nonPowerDevices.Add(device.Name))
                Report(
                    device.Origin, ImportNoteSeverity.Decision,
                    $"not imported, because it does not guarantee that the node is powered off: {instead}");
            else if (StonithPlugins.FindAgent(device.Type) is not { } agent)
                Report(
                    device.Origin, ImportNoteSeverity.Decision,
                    "not imported, because this fence agent is unknown and may not power off the node; "
                        + "if it does, add it to the nodes' fence: entries with cuts: power");
            else
                ReadDevice(device, agent, timeout, staysOff, agents?.GetValueOrDefault(device.Type));
        }
    }

    private void ReadDevice(PacemakerFenceDevice device, string agent, TimeSpan? timeout, bool staysOff, IReadOnlySet<string>? parameters)
    {
        var (selfAndParentIds, settings) = ResolveInheritedSettings(device);
        var banned = _file.BanConstraints.Where(ban => selfAndParentIds.Contains(ban.Resource))
            .Select(ban => _nodeMatcher.Find(ban.Node))
            .OfType<ImportedNode>()
            .Distinct().ToList();
        var roles = settings.ConsumeAll(static each => each.Name.Replace('_', '-') is "meta target-role" or "target-role");
        if (roles.Exists(static role => PacemakerNodeMatcher.IsSameHostName(role.Value, "stopped")) || banned.Count == _nodes.Count)
        {
            Report(
                device.Origin, ImportNoteSeverity.Decision,
                "not imported, because it is disabled (target-role=Stopped, or banned from all nodes); "
                    + "if it works, enable it in the input file");
            _idleDevices.Add(device.Name);
            return;
        }
        // Defer the device's notes, because they matter only if a node of this cluster uses the device.
        var pending = new List<(ImportNoteSeverity Kind, string Text)>();
        var definition = new FenceDeviceReader(device.Origin, device.Type, settings, (kind, text) => pending.Add((kind, text)))
        {
            ClusterStonithTimeout = timeout,
            ClusterLeavesNodesOff = staysOff,
            AgentParameters = parameters,
        }.Read(agent);
        var plugs = _targetResolver.Resolve(device.Name, definition, banned, (kind, text) => Report(device.Origin, kind, text));
        if (plugs.Count == 0 && definition.Targets.Count > 0
            && definition.Targets.All(static target => !TemplatePlaceholderDetector.IsMaskedOrPlaceholder(target.Node, isSecret: false)))
        {
            _idleDevices.Add(device.Name);
            return;
        }
        foreach (var (kind, text) in pending.Distinct())
            Report(device.Origin, kind, text);
        _usableDevices[device.Name] = new UsableDevice(definition, plugs);
    }

    // A device inherits the settings and constraints of its group, and of that group's clone.
    private (List<string> Family, SourceSettings Settings) ResolveInheritedSettings(PacemakerFenceDevice device)
    {
        List<string> selfAndParentIds = [device.Name];
        List<SourceSetting> settings = [.. device.Settings];
        while (selfAndParentIds.Count < 3
            && _file.Parents.Find(each => each.Members.Contains(selfAndParentIds[^1])) is { Name: not null } parent)
        {
            selfAndParentIds.Add(parent.Name);
            var ownNames = settings.Select(static each => each.Name).ToHashSet(StringComparer.Ordinal);
            settings.AddRange(parent.Settings.Where(each => each.Name == "meta target-role" || !ownNames.Contains(each.Name)));
        }
        return (selfAndParentIds, new SourceSettings(settings));
    }

    // A node with a fencing topology uses only those levels. Otherwise, each device that fences the node becomes a separate level.
    private ImportedNode WithFenceDevices(ImportedNode node)
    {
        bool Fences(string id) => _usableDevices.TryGetValue(id, out var device) && device.Plugs.ContainsKey(node.Name);

        var levels = _topology.GetLevelsForNode(node);
        if (levels.Count == 0)
        {
            levels = [.. _usableDevices.Keys.Where(Fences).Select(static id => new List<string> { id })];
            _usedWithoutTopology.UnionWith(levels.Select(static level => level[0]));
        }
        var fence = new List<IReadOnlyList<ImportedFenceDevice>>();
        foreach (var level in levels)
        {
            var (powerDevices, levelName) =
                (level.FindAll(id => !_nonPowerDevices.Contains(id)), $"level {string.Join(',', level)} of {node.Name}");
            // The missing device may feed a second power supply, so the remaining devices of the level cannot prove that the node is off.
            if (powerDevices.Find(id => !Fences(id)) is { } missing)
                Report(
                    WholeFileOrigin, ImportNoteSeverity.Decision,
                    $"{levelName}: the whole level is skipped, because {missing} is not imported for that node");
            else if (powerDevices.Count > 0)
            {
                if (powerDevices.Count < level.Count)
                    Report(WholeFileOrigin, ImportNoteSeverity.Decision,
                        $"{levelName}: only {string.Join(',', powerDevices)} is imported, and it runs without the checks made by the "
                        + $"level's other devices");
                fence.Add(powerDevices.ConvertAll(
                    id => _deviceBuilder.Build(_usableDevices[id].Definition, _usableDevices[id].Plugs[node.Name])));
                _usedDeviceNodePairs.UnionWith(powerDevices.Select(id => (id, node.Name)));
            }
        }
        var origins = fence.SelectMany(static level => level).Select(static device => device.Origin).Distinct();
        return node with { FencingLevels = fence, SourceLines = [.. node.SourceLines, .. origins] };
    }

    private void ReportUnusedDevices()
    {
        _topology.ReportUnusedLevels(_usedWithoutTopology);
        foreach (var (id, device) in _usableDevices)
            if (device.Plugs.Keys.Where(node => !_usedDeviceNodePairs.Contains((id, node))).ToList() is [_, ..] nodes)
                Report(device.Definition.Origin, ImportNoteSeverity.Decision,
                    $"not imported for {string.Join(", ", nodes)}: no imported fencing level of theirs uses the device");
    }

    // SBD without a disk needs no stonith resource, only the timeout.
    private List<string> ListLostDevices()
    {
        if (!new PacemakerClusterOptions(_file).IsFencingEnabled) return [];
        var used = _usedDeviceNodePairs.Select(static pair => pair.Device).Concat(_idleDevices).ToHashSet();
        var usesWatchdog = _file.Properties.Exists(static each =>
            PacemakerValues.NormalizeName(each.Name) is "stonith-watchdog-timeout" or "fencing-watchdog-timeout"
            && each.Value.AsSpan().ContainsAnyInRange('1', '9'));
        return
        [
            .. _file.FenceDevices.Where(device => !used.Contains(device.Name) && !StonithPlugins.FencesNothing(device.Type))
                .Select(static device => device.Type),
            .. usesWatchdog ? ["SBD's watchdog"] : Array.Empty<string>(),
        ];
    }

    private ImportedConfiguration WithFencingDelay(ImportedConfiguration configuration)
    {
        var delays = _usableDevices.Values.Select(static device => (device.Definition.Origin, device.Definition.Delay)).ToList();
        foreach (var property in _properties.ConsumeAll(static each => each.Name == "priority-fencing-delay"))
            delays.Add((property.Origin,
                FenceTimeouts.ParseLongest([property], (kind, text) => Report(WholeFileOrigin, kind, text)) ?? TimeSpan.Zero));
        delays.RemoveAll(static each => each.Delay == TimeSpan.Zero);
        var fencingDelay = delays.Count == 0
            ? null
            : FenceTimeouts.ChooseFencingDelay(configuration, delays.Max(static each => each.Delay));
        const string DelayRule = "in a two-node cluster, the node with fewer exclusive resources waits before it fences";
        foreach (var (origin, _) in delays)
            Report(origin, ImportNoteSeverity.Difference,
                fencingDelay is { } delay ? $"its delay becomes fencing.delay: {FenceTimeouts.Format(delay)}; {DelayRule}"
                : _nodes.Count == 2 ? $"its delay is not imported: the default fencing.delay is at least as long; {DelayRule}"
                : "its delay is not imported: only the partition with quorum fences, so there is no fence race");
        return configuration with { FencingDelay = fencingDelay };
    }

    // Pacemaker 3 renames stonith-* to fencing-*.
    private List<SourceSetting> ConsumeProperty(string name) =>
        _properties.ConsumeAll(each => each.Name == $"stonith-{name}" || each.Name == $"fencing-{name}");

    private void Report(ImportSourceLine at, ImportNoteSeverity kind, string text) =>
        _notes.Add(ImportNote.At(at, kind, at.Text.Length == 0 ? text : $"{at.Text}: {text}"));
}

namespace Membership.Cli.Import.Corosync;

/// <summary>Assigns Pacemaker's fence devices to the nodes imported from corosync.conf. The result is a pure function of the inputs.</summary>
internal sealed class PacemakerFencingImport
{
    /// <summary>An importable fence device, with the plug of each node that it fences, keyed by node name.</summary>
    private sealed record UsableDevice(FenceDeviceDefinition Definition, Dictionary<string, string> Plugs);

    private readonly IReadOnlyList<ImportedNode> _nodes;
    private readonly PacemakerFile _file;
    private readonly List<ImportNote> _notes;
    private readonly ForeignSettings _properties;
    private readonly PacemakerNodeMatcher _names;
    private readonly PacemakerTopology _topology;
    private readonly PacemakerTargetResolver _targets;
    private readonly FenceDeviceBuilder _deviceBuilder = new();
    private readonly OrderedDictionary<string, UsableDevice> _usable = new(StringComparer.Ordinal);
    private readonly HashSet<string> _nonPowerDevices = new(StringComparer.Ordinal);
    private readonly HashSet<(string Device, string Node)> _used = [];
    private readonly HashSet<string> _usedWithoutTopology = new(StringComparer.Ordinal);

    private PacemakerFencingImport(IReadOnlyList<ImportedNode> nodes, PacemakerFile file, List<ImportNote> notes)
    {
        (_nodes, _file, _notes) = (nodes, file, notes);
        _properties = new ForeignSettings(file.Properties);
        _names = new PacemakerNodeMatcher(nodes, file.Nodes);
        _topology = new PacemakerTopology(nodes, file, _names, notes);
        _targets = new PacemakerTargetResolver(nodes, _names, _topology);
    }

    private OriginalLine WholeFile => new(_file.Name, 0, "");

    /// <summary>Returns the configuration with the fence devices added, and reports everything else in the Pacemaker file in notes. The result must not be used if an error was reported.</summary>
    /// <param name="agents">The parameter names accepted by each installed fence agent.</param>
    public static ImportedConfiguration AddTo(
        ImportedConfiguration configuration, PacemakerFile file, List<ImportNote> notes,
        IReadOnlyDictionary<string, IReadOnlySet<string>>? agents = null)
    {
        var import = new PacemakerFencingImport(configuration.Nodes, file, notes);
        import.ReadDevices(agents);
        configuration = configuration with { Nodes = [.. configuration.Nodes.Select(import.WithDevices)] };
        import.ReportUnusedDevices();
        configuration = import.WithDelay(configuration);
        if (!notes.Exists(static note => note.IsError))
            FenceDeviceValidator.Validate(configuration.Nodes, import.WholeFile, notes);
        PacemakerSkippedItems.Report(file, import._properties, import._names, notes);
        return configuration;
    }

    private void ReadDevices(IReadOnlyDictionary<string, IReadOnlySet<string>>? agents)
    {
        if (_file.Devices.Count == 0)
        {
            Report(WholeFile, NoteKind.Decision, "the Pacemaker configuration has no stonith resource");
            return;
        }
        if (TakeProperty("enabled").Exists(static each => each.Value.ToLowerInvariant() is "false" or "off" or "no" or "n" or "0"))
            Report(WholeFile, NoteKind.Decision,
                "stonith-enabled is false: Pacemaker did not use its fence devices, but the new cluster will. "
                + "Test each with mbr fence test NODE, or remove the fence: entries");
        var timeout = FenceTimeouts.ParseLongest(TakeProperty("timeout"), (kind, text) => Report(WholeFile, kind, text));
        var staysOff = TakeProperty("action").Exists(static each => each.Value is "off" or "poweroff");
        var ids = new HashSet<string>(StringComparer.Ordinal);
        foreach (var device in _file.Devices)
        {
            if (!ids.Add(device.Name))
                Report(device.Origin, NoteKind.Mistake, "another device has the same id; rename or delete one");
            else if (StonithPlugins.DescribeNonPowerBehavior(device.Type) is { } instead && _nonPowerDevices.Add(device.Name))
                Report(device.Origin, NoteKind.Decision, $"not imported, because it does not guarantee that the node is powered off: {instead}");
            else if (StonithPlugins.FindAgent(device.Type) is not { } agent)
                Report(device.Origin, NoteKind.Decision, "not imported, because this fence agent is unknown and may not power off the node; "
                    + "if it does, add it to the nodes' fence: entries with cuts: power");
            else
                ReadDevice(device, agent, timeout, staysOff, agents?.GetValueOrDefault(device.Type));
        }
    }

    private void ReadDevice(PacemakerDevice device, string agent, TimeSpan? timeout, bool staysOff, IReadOnlySet<string>? parameters)
    {
        var (selfAndParentIds, settings) = WithParents(device);
        var banned = _file.Bans.Where(ban => selfAndParentIds.Contains(ban.Resource)).Select(ban => _names.Find(ban.Node)).OfType<ImportedNode>()
            .Distinct().ToList();
        var roles = settings.TakeAll(static each => each.Name.Replace('_', '-') is "meta target-role" or "target-role");
        if (roles.Exists(static role => PacemakerNodeMatcher.IsSame(role.Value, "stopped")) || banned.Count == _nodes.Count)
        {
            Report(device.Origin, NoteKind.Decision, "not imported, because it is disabled (target-role=Stopped, or banned from all nodes); "
                + "if it works, enable it in the input file");
            return;
        }
        // Defer the device's notes, because they matter only if a node of this cluster uses the device.
        var pending = new List<(NoteKind Kind, string Text)>();
        var definition = new FenceDeviceReader(device.Origin, device.Type, settings, (kind, text) => pending.Add((kind, text)))
        {
            ClusterTimeout = timeout,
            ClusterStaysOff = staysOff,
            AgentParameters = parameters,
        }.Read(agent);
        var plugs = _targets.Resolve(device.Name, definition, banned, (kind, text) => Report(device.Origin, kind, text));
        if (plugs.Count == 0 && definition.Targets.Count > 0
            && definition.Targets.All(static target => !Placeholder.IsMaskedOrPlaceholder(target.Node, isSecret: false)))
            return;
        foreach (var (kind, text) in pending.Distinct())
            Report(device.Origin, kind, text);
        _usable[device.Name] = new UsableDevice(definition, plugs);
    }

    // A device inherits the settings and constraints of its group, and of that group's clone.
    private (List<string> Family, ForeignSettings Settings) WithParents(PacemakerDevice device)
    {
        List<string> selfAndParentIds = [device.Name];
        List<ForeignSetting> settings = [.. device.Settings];
        while (selfAndParentIds.Count < 3 && _file.Parents.Find(each => each.Members.Contains(selfAndParentIds[^1])) is { Name: not null } parent)
        {
            selfAndParentIds.Add(parent.Name);
            var ownNames = settings.Select(static each => each.Name).ToHashSet(StringComparer.Ordinal);
            settings.AddRange(parent.Settings.Where(each => each.Name == "meta target-role" || !ownNames.Contains(each.Name)));
        }
        return (selfAndParentIds, new ForeignSettings(settings));
    }

    // A node with a fencing topology uses only those levels. Otherwise, each device that fences the node becomes a separate level.
    private ImportedNode WithDevices(ImportedNode node)
    {
        bool Fences(string id) => _usable.TryGetValue(id, out var device) && device.Plugs.ContainsKey(node.Name);

        var levels = _topology.LevelsOf(node);
        if (levels.Count == 0)
        {
            levels = [.. _usable.Keys.Where(Fences).Select(static id => new List<string> { id })];
            _usedWithoutTopology.UnionWith(levels.Select(static level => level[0]));
        }
        var fence = new List<IReadOnlyList<ImportedFenceDevice>>();
        foreach (var level in levels)
        {
            var (powerDevices, levelName) = (level.FindAll(id => !_nonPowerDevices.Contains(id)), $"level {string.Join(',', level)} of {node.Name}");
            // The missing device may feed a second power supply, so the remaining devices of the level cannot prove that the node is off.
            if (powerDevices.Find(id => !Fences(id)) is { } missing)
                Report(WholeFile, NoteKind.Decision, $"{levelName}: the whole level is skipped, because {missing} is not imported for that node");
            else if (powerDevices.Count > 0)
            {
                if (powerDevices.Count < level.Count)
                    Report(WholeFile, NoteKind.Decision,
                        $"{levelName}: only {string.Join(',', powerDevices)} is imported, and it runs without the checks made by the level's other devices");
                fence.Add(powerDevices.ConvertAll(id => _deviceBuilder.Build(_usable[id].Definition, _usable[id].Plugs[node.Name])));
                _used.UnionWith(powerDevices.Select(id => (id, node.Name)));
            }
        }
        var origins = fence.SelectMany(static level => level).Select(static device => device.Origin).Distinct();
        return node with { Fence = fence, Origins = [.. node.Origins, .. origins] };
    }

    private void ReportUnusedDevices()
    {
        _topology.ReportUnused(_usedWithoutTopology);
        foreach (var (id, device) in _usable)
            if (device.Plugs.Keys.Where(node => !_used.Contains((id, node))).ToList() is [_, ..] nodes)
                Report(device.Definition.Origin, NoteKind.Decision,
                    $"not imported for {string.Join(", ", nodes)}: no imported fencing level of theirs uses the device");
    }

    private ImportedConfiguration WithDelay(ImportedConfiguration configuration)
    {
        var delays = _usable.Values.Select(static device => (device.Definition.Origin, device.Definition.Delay)).ToList();
        foreach (var property in _properties.TakeAll(static each => each.Name == "priority-fencing-delay"))
            delays.Add((property.Origin, FenceTimeouts.ParseLongest([property], (kind, text) => Report(WholeFile, kind, text)) ?? TimeSpan.Zero));
        delays.RemoveAll(static each => each.Delay == TimeSpan.Zero);
        var fencingDelay = delays.Count == 0 ? null : FenceTimeouts.FencingDelay(configuration, delays.Max(static each => each.Delay));
        const string DelayRule = "in a two-node cluster, the node with fewer exclusive resources waits before it fences";
        foreach (var (origin, _) in delays)
            Report(origin, NoteKind.Difference,
                fencingDelay is { } delay ? $"its delay becomes fencing.delay: {FenceTimeouts.Format(delay)}; {DelayRule}"
                : _nodes.Count == 2 ? $"its delay is not imported: the default fencing.delay is at least as long; {DelayRule}"
                : "its delay is not imported: only the partition with quorum fences, so there is no fence race");
        return configuration with { FencingDelay = fencingDelay };
    }

    // Pacemaker 3 renames stonith-* to fencing-*.
    private List<ForeignSetting> TakeProperty(string name) =>
        _properties.TakeAll(each => each.Name == $"stonith-{name}" || each.Name == $"fencing-{name}");

    private void Report(OriginalLine at, NoteKind kind, string text) =>
        _notes.Add(ImportNote.At(at, kind, at.Text.Length == 0 ? text : $"{at.Text}: {text}"));
}

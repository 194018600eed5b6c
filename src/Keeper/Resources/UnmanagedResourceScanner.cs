using Membership.Keeper.Addresses;
using Membership.Keeper.Processes;
using Membership.KeeperContract;

namespace Membership.Keeper.Resources;

/// <summary>
/// Finds resources that run on this node although the cluster did not start them: started at boot, by hand, or by a socket or timer, or
/// configured as one of the host's own addresses.
/// </summary>
/// <remarks>
/// Units, scripts and addresses can be queried. A <c>process</c> resource cannot be told apart from other instances of the same program.
/// </remarks>
/// <param name="directory">The keeper's runtime directory.</param>
internal sealed class UnmanagedResourceScanner(string directory, InterfaceMonitor interfaces, ChildProcesses children, KeeperLog log)
{
    private const string AutoStartKind = "starts-by-itself";

    private readonly UnitDropIns _dropIns = new(directory, children, log);
    private HashSet<ScanWarning> _loggedWarnings = [];

    private static readonly TimeSpan SystemdTimeout = TimeSpan.FromSeconds(10);

    /// <summary>
    /// Returns the names of the resources found running, and warnings for the operator. A resource whose status query fails is not reported
    /// as running.
    /// </summary>
    /// <param name="held">The resources that the cluster runs on this node. They are checked only for other ways of being started.</param>
    /// <exception cref="ResourceException">The queries cannot be run at the moment.</exception>
    public async Task<(IReadOnlySet<string> Names, IReadOnlyList<ScanWarning> Warnings)> ScanAsync(
        IReadOnlyList<KeeperCommand.AddScanTarget> targets, IReadOnlyList<KeeperCommand.AddScanTarget> held)
    {
        using var outputPipe = new CommandOutputPipe(Path.Combine(directory, "look.answer"));
        var (units, warnings) = await ScanUnitsAsync([.. targets, .. held], outputPipe);
        HashSet<string> running = [.. FindConfiguredAddresses(targets), .. units];
        foreach (var each in targets)
        {
            if (each.Type == "script" && await IsScriptRunningAsync(each, outputPipe)) running.Add(each.Name);
        }

        foreach (var warning in warnings.Where(warning => !_loggedWarnings.Contains(warning)))
            log.WriteLine($"{warning.Name}: {warning.Text}. Run: {warning.Command}");
        _loggedWarnings = [.. warnings];
        return (running, warnings);
    }

    /// <summary>Updates the systemd drop-ins for the cluster's units, meaning those configured for this node or running on it.</summary>
    public Task UpdateDropInsAsync(IEnumerable<KeeperCommand.AddScanTarget> resources) =>
        _dropIns.UpdateAsync(GetUnits(resources).Select(static each => each.Unit));

    /// <summary>Removes the systemd drop-ins when the keeper shuts down permanently.</summary>
    public Task RemoveDropInsAsync() => _dropIns.RemoveAllAsync();

    private IEnumerable<string> FindConfiguredAddresses(IReadOnlyList<KeeperCommand.AddScanTarget> targets) =>
        targets
            .Where(each =>
                each.Type == "ip" && TryParse(() => IpSettings.Parse(each.Settings)) is ({ } address, _, _)
                && interfaces.FindInterfaceWithAddress(address) is not null)
            .Select(static each => each.Name);

    private static List<(string Name, string Unit)> GetUnits(IEnumerable<KeeperCommand.AddScanTarget> resources) =>
        [
            .. resources.Where(static each => each.Type == "systemd")
                .Select(each => (each.Name, TryParse(() => SystemdSettings.Parse(each.Settings))?.Unit))
                .Where(static each => each.Unit is not null)
                .Select(static each => (each.Name, each.Unit!)),
        ];

    /// <summary>
    /// Queries all units with one systemctl call, because a node may have hundreds. A second call covers the sockets, timers and path units
    /// that trigger them.
    /// </summary>
    private async Task<(IEnumerable<string> Running, IReadOnlyList<ScanWarning> Warnings)> ScanUnitsAsync(
        IReadOnlyList<KeeperCommand.AddScanTarget> resources, CommandOutputPipe outputPipe)
    {
        var units = GetUnits(resources);
        if (units.Count == 0) return ([], []);
        var states = await QueryStatesAsync(units.Select(static each => each.Unit), units.Count, outputPipe);
        var triggers = states.SelectMany(GetTriggers).Distinct().ToList();
        var activeTriggers = triggers.Count == 0
            ? []
            : triggers.Zip(await QueryStatesAsync(triggers, triggers.Count, outputPipe))
                .Where(static each => SystemdService.IsRunningOrStarting(each.Second.GetValueOrDefault("ActiveState", "")))
                .Select(static each => each.First)
                .ToHashSet();
        List<ScanWarning> warnings = [];
        foreach (var ((name, unit), state) in units.Zip(states))
        {
            if (state.GetValueOrDefault("UnitFileState") is "enabled" or "enabled-runtime")
                warnings.Add(new ScanWarning(
                    name, AutoStartKind, $"unit {unit} is enabled to start at boot, but only the cluster may start it",
                    $"systemctl disable {unit}"));
            warnings.AddRange(
                GetTriggers(state)
                    .Where(activeTriggers.Contains)
                    .Select(trigger =>
                        new ScanWarning(
                            name, AutoStartKind, $"unit {unit} is also triggered by {trigger}, but only the cluster may start it",
                            $"systemctl disable --now {trigger}")));
        }

        return (units.Where((_, index) => SystemdService.IsRunningOrStarting(states[index].GetValueOrDefault("ActiveState", "")))
            .Select(static each => each.Name), warnings);
    }

    private async Task<IReadOnlyList<IReadOnlyDictionary<string, string>>> QueryStatesAsync(
        IEnumerable<string> units, int count, CommandOutputPipe outputPipe) =>
        UnitProperties.Parse(
            await SystemdService.QueryAsync(outputPipe, children, SystemdService.BuildStatesQuery(units), SystemdTimeout) ?? "", count);

    private static string[] GetTriggers(IReadOnlyDictionary<string, string> unit) =>
        unit.GetValueOrDefault("TriggeredBy", "").Split(' ', StringSplitOptions.RemoveEmptyEntries);

    private async Task<bool> IsScriptRunningAsync(KeeperCommand.AddScanTarget script, CommandOutputPipe outputPipe)
    {
        try
        {
            var settings = ScriptSettings.Parse(script.Settings);
            if (!settings.Monitor) return false;   // Its status action may have side effects, or may always report a running service.
            var service = new ScriptService(settings);
            var (exitStatus, text) = await outputPipe.RunAsync(
                children,
                new SpawnRequest(service.StatusCommand, "/", ProgramEnvironment.Build(service.Environment, SystemdService.QueryMarker)),
                TimeSpan.FromMilliseconds(settings.CheckTimeoutMs));
            return exitStatus is { } ended && service.ParseStatus(ended, text).State == ServiceState.Running
                && !await IsMaskedAsync(service, outputPipe);
        }
        catch (ResourceException)
        {
            return false;   // The script does not exist on this node.
        }
    }

    /// <summary>
    /// Returns whether the script's systemd unit is masked, in which case the script reports success without doing anything.
    /// </summary>
    private async Task<bool> IsMaskedAsync(ScriptService service, CommandOutputPipe outputPipe) =>
        service.Unit is { } unit
        && await SystemdService.QueryAsync(outputPipe, children, SystemdService.BuildLoadStateQuery(unit), SystemdTimeout) == "masked";

    /// <summary>Parses settings and ignores errors. Invalid settings are reported when the resource is started.</summary>
    private static T? TryParse<T>(Func<T> parse)
    {
        try
        {
            return parse();
        }
        catch (ResourceException)
        {
            return default;
        }
    }
}

using Membership.Keeper.Processes;
using Membership.Keeper.Scans;
using Membership.Keeper.Services;
using Membership.Keeper.Systemd;

namespace Membership.Keeper.Scripts;

/// <summary>Runs the status action of scripts that the keeper does not hold. Runs one scan at a time.</summary>
/// <param name="directory">The keeper's runtime directory.</param>
internal sealed class ScriptScanner(string directory, ChildProcesses children, ProbeWarnings warnings, TimeProvider time)
{
    private readonly ScanScheduler _scheduler = new(time);

    /// <summary>Returns the state of each script, by resource name. Scripts for which no time was left are omitted.</summary>
    public Task<IReadOnlyDictionary<string, ScannedState>> ScanAsync(IReadOnlyList<(string Name, ScriptSettings Settings)> scripts) =>
        _scheduler.ScanAsync(
            scripts,
            (name, settings, remaining, index) => QueryAsync(
                name, settings, TimeSpan.FromMilliseconds(Math.Min(settings.CheckTimeoutMs, remaining.TotalMilliseconds)), index));

    private async Task<ScannedState> QueryAsync(string name, ScriptSettings settings, TimeSpan timeout, int index)
    {
        // Its status action may have side effects, or may always report a running service. As for a process, the only evidence is that the
        // keeper does not hold it.
        if (!settings.IsMonitored) return ScannedState.Inactive;
        var service = new ScriptService(settings);
        try
        {
            using var outputPipe = new CommandOutputPipe(Path.Combine(directory, $"look.{index}.answer"));
            var (exitStatus, text) = await outputPipe.RunAsync(
                children,
                new SpawnRequest(service.StatusCommand, "/", ProgramEnvironment.Build(service.Environment, SystemdService.QueryMarker)),
                timeout);
            // After a timeout, the script's file system may be hung, so its existence is not checked.
            if (exitStatus is not { } ended)
                return warnings.Add(name, $"the status action of {service.Name} did not answer within {timeout.TotalSeconds:0.#} s");
            var status = service.ParseStatus(ended, text);
            return status.State switch
            {
                ServiceState.Running => await GetMaskedUnitStateAsync(service, outputPipe) ?? ScannedState.Active,
                ServiceState.Stopped => ScannedState.Inactive,
                _ => service.IsInstalled ? warnings.Add(name, $"{service.Name} {status.Description}") : ScannedState.Inactive,
            };
        }
        catch (ResourceException e)
        {
            return service.IsInstalled ? warnings.Add(name, e.Message) : ScannedState.Inactive;
        }
    }

    /// <summary>
    /// Returns the state of the script's systemd unit if that is masked, and null otherwise. The script of a masked unit reports success
    /// without doing anything.
    /// </summary>
    private async Task<ScannedState?> GetMaskedUnitStateAsync(ScriptService service, CommandOutputPipe outputPipe)
    {
        Task<string?> RunAsync(IReadOnlyList<string> command) =>
            SystemdService.QueryAsync(outputPipe, children, command, UnitScanner.QueryTimeout);

        if (service.Unit is not { } unit || await RunAsync(SystemdService.BuildLoadStateQuery(unit)) != "masked") return null;
        return UnitScanner.GetState(UnitProperties.Parse(await RunAsync(SystemdService.BuildStatesQuery([unit])) ?? "", 1)[0]);
    }
}

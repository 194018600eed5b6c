using System.Collections.Concurrent;
using Membership.Keeper.Processes;
using Membership.Keeper.Scans;
using Membership.KeeperContract;
using Membership.Linux;
using UnitValues = System.Collections.Generic.IReadOnlyDictionary<string, string>;

namespace Membership.Keeper.Systemd;

/// <summary>Asks systemd whether units are running, and whether the host can start them by itself. Runs one scan at a time.</summary>
/// <param name="directory">The keeper's runtime directory.</param>
internal sealed class UnitScanner(string directory, ChildProcesses children, KeeperLog log, TimeProvider time)
{
    public const string AutoStartKind = "starts-by-itself";

    /// <summary>The time after which systemd counts as unreachable.</summary>
    public static readonly TimeSpan QueryTimeout = TimeSpan.FromSeconds(10);

    public static readonly ScanWarning SilenceWarning = new("systemd", "manager-silent", "it has not responded for over a minute", "");

    private static readonly string[] VersionQuery = [SystemdService.SystemctlPath, "show", "--property=Version"];

    private readonly ConcurrentDictionary<string, string> _loadStates = [];
    private readonly string _gateFileName = new UnitGateFiles(directory).FileName;
    private readonly ManagerSilence _silence = new(time);
    private List<ScanWarning> _warnings = [];
    private HashSet<string> _previousNames = [];
    private Task _ping = Task.CompletedTask;
    private int _refreshCount;

    /// <inheritdoc cref="ManagerSilence.IsSilent"/>
    public bool IsManagerSilent => _silence.IsSilent;

    /// <summary>Returns the state that the output of <see cref="SystemdService.BuildStatesQuery"/> shows for one unit.</summary>
    public static ScannedState GetState(UnitValues unit) => unit.GetValueOrDefault("ActiveState", "") switch
    {
        "" => SystemdService.IsHostBooted ? ScannedState.Unknown : ScannedState.Inactive,
        // A pending job means that the unit is about to start.
        "inactive" or "failed" => unit.GetValueOrDefault("Job", "") is "" or "0" ? ScannedState.Inactive : ScannedState.Unknown,
        var state => SystemdService.IsRunningOrStarting(state) ? ScannedState.Active : ScannedState.Unknown,
    };

    /// <summary>Returns a unit's LoadState as of the last scan that covered it, or null if there was none. Thread-safe.</summary>
    public string? GetLoadState(string unit) => _loadStates.GetValueOrDefault(unit);

    /// <summary>Updates <see cref="IsManagerSilent"/> in the background, for a scan without units. Calls must not overlap.</summary>
    public void PingManager()
    {
        if (!SystemdService.IsHostBooted || !_ping.IsCompleted) return;
        _ping = Task.Run(async () => _silence.Record(time.GetTimestamp(), await RunAsync(VersionQuery, "ping.answer") is not null));
        _ping.LogOnFailure("asking whether systemd responds");
    }

    /// <summary>Updates the LoadState of one unit, which no scan may cover yet. May run beside a scan.</summary>
    public async Task RefreshLoadStateAsync(string unit)
    {
        var text = await RunAsync(SystemdService.BuildStatesQuery([unit]), $"load-{Interlocked.Increment(ref _refreshCount)}.answer");
        RememberLoadState(unit, UnitProperties.Parse(text ?? "", 1)[0]);
    }

    /// <summary>
    /// Queries all units with one systemctl call, because a node may have hundreds. A second call covers the sockets, timers and path units
    /// that trigger them.
    /// </summary>
    /// <remarks>A warning is kept while systemd does not respond, and until its resource is missing from two scans in a row.</remarks>
    public async Task<ScanFindings> ScanAsync(IReadOnlyList<(string Name, string Unit)> units)
    {
        var reports = await QueryAsync([.. units.Select(static each => each.Unit)]);
        string[] triggerNames = [.. reports.SelectMany(GetTriggers).Distinct()];
        var triggers = triggerNames.Zip(await QueryAsync(triggerNames), static (name, report) => (name, GetState(report))).ToDictionary();
        Dictionary<string, ScannedState> states = [];
        List<ScanWarning> warnings = [];
        foreach (var ((name, unit), report) in units.Zip(reports))
        {
            states[name] = GetState(report);
            RememberLoadState(unit, report);
            var isAnswered = report.ContainsKey("ActiveState") && GetTriggers(report).All(each => triggers[each] != ScannedState.Unknown);
            warnings.AddRange(isAnswered ? GetWarnings(name, unit, report, triggers) : _warnings.Where(warning => warning.Name == name));
        }

        warnings.AddRange(_warnings.Where(warning => !states.ContainsKey(warning.Name) && _previousNames.Contains(warning.Name)));
        foreach (var warning in warnings.Except(_warnings)) log.WriteLine($"{warning.Name}: {warning.Text}. Run: {warning.Command}");
        _warnings = [.. warnings.Distinct().OrderBy(static warning => warning.Name, StringComparer.Ordinal)];
        var reportsSilence = IsManagerSilent && states.Count + _previousNames.Count > 0;
        _previousNames = [.. states.Keys];
        return new ScanFindings(states, reportsSilence ? [SilenceWarning, .. _warnings] : _warnings);
    }

    private IEnumerable<ScanWarning> GetWarnings(string name, string unit, UnitValues report, Dictionary<string, ScannedState> triggers)
    {
        if (report.GetValueOrDefault("DropInPaths", "").Contains(_gateFileName, StringComparison.Ordinal)) yield break;
        if (report.GetValueOrDefault("UnitFileState") is "enabled" or "enabled-runtime")
            yield return new ScanWarning(
                name, AutoStartKind, $"unit {unit} is enabled to start at boot, but only the cluster may start it",
                $"systemctl disable {unit}");

        // A generator such as Quadlet adds its unit to a target by itself, so systemctl cannot disable it.
        if (report.GetValueOrDefault("UnitFileState") is "generated" && report.GetValueOrDefault("SourcePath") is { Length: > 0 } source
            && report.GetValueOrDefault("WantedBy", "").Split(' ').Any(static each => each is "multi-user.target" or "default.target"
                or "graphical.target"))
            yield return new ScanWarning(
                name, AutoStartKind, $"unit {unit} starts at boot because of {source}, but only the cluster may start it",
                source.StartsWith("/etc/init.d/", StringComparison.Ordinal)
                    ? $"systemctl disable {unit}"
                    : $"sed -i /^WantedBy=/d {source} && systemctl daemon-reload");
        foreach (var trigger in GetTriggers(report).Where(trigger => triggers[trigger] == ScannedState.Active))
            yield return new ScanWarning(
                name, AutoStartKind, $"unit {unit} is also triggered by {trigger}, but only the cluster may start it",
                $"systemctl disable --now {trigger}");
    }

    private static string[] GetTriggers(UnitValues unit) =>
        unit.GetValueOrDefault("TriggeredBy", "").Split(' ', StringSplitOptions.RemoveEmptyEntries);

    private void RememberLoadState(string unit, UnitValues report)
    {
        if (report.GetValueOrDefault("LoadState", SystemdService.IsHostBooted ? "" : "not-found") is not "" and var loadState)
            _loadStates[unit] = loadState;
    }

    /// <summary>Returns the properties of each unit, which are empty if systemd did not report them.</summary>
    private async Task<IReadOnlyList<UnitValues>> QueryAsync(string[] units)
    {
        if (units.Length == 0) return [];
        var askedAt = time.GetTimestamp();
        var text = await RunAsync(SystemdService.BuildStatesQuery(units));
        var mayBeRejected = units.Length > 1 || time.GetElapsedTime(askedAt) < QueryTimeout;
        var isAnswered = text is not null
            || (mayBeRejected && await RunAsync(VersionQuery) is not null);
        if (SystemdService.IsHostBooted) _silence.Record(askedAt, isAnswered);
        if (text is not null || units.Length == 1 || !isAnswered) return UnitProperties.Parse(text ?? "", units.Length);

        // systemd responds, so it rejected a unit name. That must not hide the other units.
        var half = units.Length / 2;
        return [.. await QueryAsync(units[..half]), .. await QueryAsync(units[half..])];
    }

    private async Task<string?> RunAsync(IReadOnlyList<string> command, string pipeName = "look.answer")
    {
        try
        {
            using var outputPipe = new CommandOutputPipe(Path.Combine(directory, pipeName));
            return await SystemdService.QueryAsync(outputPipe, children, command, QueryTimeout);
        }
        catch (ResourceException e)
        {
            if (SystemdService.IsHostBooted) log.WriteLine($"cannot scan for unmanaged units: {e.Message}");
            return null;
        }
    }
}

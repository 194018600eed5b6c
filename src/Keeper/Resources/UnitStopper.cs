using System.Collections.Immutable;
using Membership.Keeper.Processes;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Resources;

/// <summary>Force-stops the systemd units of one resource without skipping their stop commands, and verifies that they have stopped.</summary>
/// <remarks>
/// systemd skips <c>ExecStop=</c> if the main process is killed before the stop begins, and <c>systemctl kill</c> also kills a running <c>ExecStop=</c>. So a unit with stop commands is first paused with SIGSTOP, and killed once its stop has begun. Not thread-safe, except for <see cref="KillOrPause"/>.
/// </remarks>
/// <param name="runCommand">Runs a command and returns its output, or null if it fails or times out.</param>
internal sealed class UnitStopper(Func<IReadOnlyList<string>, CancellationToken, Task<string?>> runCommand)
{
    private const long NanosecondsPerMicrosecond = 1000;

    private static readonly TimeSpan KillRetryInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>Serializes <see cref="KillOrPause"/> with the SIGCONT that resumes a stop command.</summary>
    private readonly Lock _gate = new();
    private readonly HashSet<string> _interrupted = [];
    private ImmutableDictionary<string, UnitReport?> _units = ImmutableDictionary<string, UnitReport?>.Empty;   // The latest report for each unit.
    private long _startedAt;

    /// <summary>Whether any unit was running a stop command in its latest report.</summary>
    public bool IsStopCommandRunning => _units.Values.Any(static report => report is { StopProcess: not 0 });

    /// <summary>Records that the resource starts now, so that earlier failures of its units are ignored.</summary>
    public void MarkStarted() => _startedAt = LeasePage.Now / NanosecondsPerMicrosecond;

    /// <summary>Tracks a unit without querying systemd.</summary>
    public void Add(string unit) => _units = _units.ContainsKey(unit) ? _units : _units.Add(unit, null);

    /// <summary>Tracks a unit and fetches its current report. Returns null if systemd did not respond.</summary>
    public async Task<UnitReport?> RefreshAsync(string unit, CancellationToken cancellationToken)
    {
        Add(unit);
        if (await runCommand(UnitReport.BuildQuery(unit), cancellationToken) is not { } text) return null;
        if (new UnitReport(text) is not { State.Length: > 0 } report) return null;
        _units = _units.SetItem(unit, report);
        return report;
    }

    /// <summary>Records which units are still starting. Called before a graceful stop, which cancels a start in progress.</summary>
    public async Task RecordStartingUnitsAsync()
    {
        foreach (var unit in _units.Keys)
        {
            if (await RefreshAsync(unit, CancellationToken.None) is { State: "activating" }) _interrupted.Add(unit);
        }
    }

    /// <summary>Immediately kills or pauses the units' processes, without querying systemd.</summary>
    public void KillOrPause()
    {
        lock (_gate)
        {
            foreach (var report in _units.Values)
            {
                if (report is null or { NeedsSigterm: true } || FindCgroup(report) is not { } group) continue;
                ProcessFamily.Signal(group.ListProcessKeys(), report.NeedsStopCommands ? ProcessCalls.SignalStop : ProcessCalls.SignalKill);
            }
        }
    }

    /// <summary>Kills the processes that can safely be killed now, and resumes running stop commands. Called repeatedly until the units are down.</summary>
    public async Task ForceAsync()
    {
        foreach (var (unit, earlier) in _units)
        {
            // List the processes before fetching the report, so that a stop command that starts in between is not in the list and is not killed.
            var group = FindCgroup(earlier);
            List<ProcessEntry> processes = [.. (group?.ListProcessKeys() ?? []).Select(static key => ProcessEntry.Read(key.Id)).OfType<ProcessEntry>()];
            if (await RefreshAsync(unit, CancellationToken.None) is not { } report || (report.NeedsSigterm && !report.IsDown)) continue;
            if (report.State == "activating") _interrupted.Add(unit);
            var protectStopCommands = report.NeedsStopCommands || (report.StopProcess != 0 && !unit.EndsWith(".service", StringComparison.Ordinal));
            Signal(report, processes, protectStopCommands);
            if (report.IsDown) continue;
            if (!protectStopCommands) await SignalAsync(unit, "all", "SIGKILL");
            else if (report.IsStopping && report.MainProcess != 0) await SignalAsync(unit, "main", "SIGKILL");   // The main process may be outside the unit's cgroup.
            else if (FindCgroup(report) is null && report is { State: "active", HasJob: false }) await SignalAsync(unit, "all", "SIGSTOP");
        }
    }

    /// <summary>Terminates processes left in units that systemd reports as stopped or failed, because it could not kill them or was configured not to. Returns false if there were none.</summary>
    public async Task<bool> TerminateLeftoversAsync(Func<bool> shouldKill)
    {
        List<ControlGroup> groups = [.. _units.Values.Select(FindCgroup).OfType<ControlGroup>().Where(static group => group.HasProcesses)];
        ProcessFamily.Signal(groups.SelectMany(static group => group.ListProcessKeys()), ProcessCalls.SignalTerminate);
        while (groups.Exists(static group => group.HasProcesses))
        {
            if (shouldKill()) ProcessFamily.Signal(groups.SelectMany(static group => group.ListProcessKeys()), ProcessCalls.SignalKill);
            await Task.Delay(KillRetryInterval);
        }

        return groups.Count > 0;
    }

    /// <summary>Returns a message that explains why the units' stop is not confirmed, or null if it is.</summary>
    public async Task<string?> GetUnconfirmedStopReasonAsync()
    {
        foreach (var unit in _units.Keys)
        {
            if (await RefreshAsync(unit, CancellationToken.None) is not { } report) return $"systemd did not report how unit {unit} stopped";
            if (!report.IsDown) return $"unit {unit} is still {report.State}";
            if (report.GetUnconfirmedStopReason(_startedAt, _interrupted.Contains(unit)) is { } reason)
            {
                return $"the workload of unit {unit} may still be running: {reason}. Stop it manually, then run: systemctl reset-failed {unit}";
            }
        }

        return null;
    }

    /// <summary>Returns a unit's cgroup if the unit is a service, since only services have their own. An empty path would mean the root cgroup.</summary>
    private static ControlGroup? FindCgroup(UnitReport? report) =>
        report is not null && Path.GetExtension(report.Group) == ".service" ? ControlGroup.FindByName(report.Group) : null;

    /// <summary>Returns the PIDs of a command and its descendants. systemd starts each command in its own session.</summary>
    private static HashSet<int> FindDescendants(int leader, List<ProcessEntry> processes)
    {
        HashSet<int> family = [];
        bool IsNew(ProcessEntry each) =>
            !family.Contains(each.Key.Id) && (each.Key.Id == leader || each.Session == leader || family.Contains(each.Parent));
        while (leader != 0 && processes.FindIndex(IsNew) is >= 0 and var next) family.Add(processes[next].Key.Id);
        return family;
    }

    private void Signal(UnitReport report, List<ProcessEntry> processes, bool protectStopCommands)
    {
        var stopping = FindDescendants(protectStopCommands ? report.StopProcess : 0, processes);
        var paused = protectStopCommands && SystemdService.IsUp(report.State) && report.State != "activating" ? report.MainProcess : 0;
        IEnumerable<ProcessKey> Keys(Func<int, bool> predicate) => processes.Select(static each => each.Key).Where(key => predicate(key.Id));
        lock (_gate)
        {
            if (report.NeedsProcessesToStop && (report.State == "active" || report.StopProcess != 0))
            {
                ProcessFamily.Signal(Keys(static _ => true), report.StopProcess != 0 ? ProcessCalls.SignalContinue : ProcessCalls.SignalStop);
                return;
            }

            ProcessFamily.Signal(Keys(id => id == paused), ProcessCalls.SignalStop);   // Pause the main process first, or it would exit when its children are killed.
            ProcessFamily.Signal(Keys(id => id != paused && !stopping.Contains(id)), ProcessCalls.SignalKill);
            ProcessFamily.Signal(Keys(stopping.Contains), ProcessCalls.SignalContinue);
        }
    }

    /// <summary>Sends a signal with <c>systemctl kill</c>. A failure can be ignored: either the unit has stopped, or the next round repeats the signal.</summary>
    private Task<string?> SignalAsync(string unit, string target, string signal) =>
        runCommand([SystemdService.Program, "kill", $"--kill-who={target}", $"--signal={signal}", "--", unit], CancellationToken.None);
}

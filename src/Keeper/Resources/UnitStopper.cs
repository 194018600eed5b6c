using System.Collections.Immutable;
using Membership.Keeper.Processes;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Resources;

/// <summary>
/// Force-stops the systemd units of one resource without skipping their stop commands, and verifies that they have stopped.
/// </summary>
/// <remarks>
/// systemd skips <c>ExecStop=</c> if the main process is killed before the stop begins, and <c>systemctl kill</c> also kills a running
/// <c>ExecStop=</c>. So a unit with stop commands is first paused with SIGSTOP, and killed once its stop has begun. Not thread-safe, except
/// for <see cref="KillOrPause"/>.
/// </remarks>
/// <param name="runCommand">Runs a command and returns its output, or null if it fails or times out.</param>
internal sealed class UnitStopper(Func<IReadOnlyList<string>, CancellationToken, Task<string?>> runCommand, TimeProvider time)
{
    private const long NanosecondsPerMicrosecond = 1000;

    private static readonly TimeSpan KillRetryInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>Serializes <see cref="KillOrPause"/> with the SIGCONT that resumes a stop command.</summary>
    private readonly Lock _gate = new();
    private readonly HashSet<string> _interrupted = [];
    // The latest report for each unit.
    private ImmutableDictionary<string, SystemdUnitSnapshot?> _snapshotsByUnit = ImmutableDictionary<string, SystemdUnitSnapshot?>.Empty;
    private long _startedAt;

    /// <summary>Whether any unit was running a stop command in its latest report.</summary>
    public bool IsStopCommandRunning => _snapshotsByUnit.Values.Any(static report => report is { StopCommandPid: not 0 });

    /// <summary>Records that the resource starts now, so that earlier failures of its units are ignored.</summary>
    public void MarkStarted() => _startedAt = LeasePage.MonotonicNowNs / NanosecondsPerMicrosecond;

    /// <summary>Tracks a unit without querying systemd.</summary>
    public void TrackUnit(string unit) =>
        _snapshotsByUnit = _snapshotsByUnit.ContainsKey(unit) ? _snapshotsByUnit : _snapshotsByUnit.Add(unit, null);

    /// <summary>Tracks a unit and fetches its current report. Returns null if systemd did not respond.</summary>
    public async Task<SystemdUnitSnapshot?> RefreshUnitSnapshotAsync(string unit, CancellationToken cancellationToken)
    {
        TrackUnit(unit);
        if (await runCommand(SystemdUnitSnapshot.BuildQuery(unit), cancellationToken) is not { } text) return null;
        if (new SystemdUnitSnapshot(text) is not { ActiveState.Length: > 0 } report) return null;
        _snapshotsByUnit = _snapshotsByUnit.SetItem(unit, report);
        return report;
    }

    /// <summary>Records which units are still starting. Called before a graceful stop, which cancels a start in progress.</summary>
    public async Task RecordStartingUnitsAsync()
    {
        foreach (var unit in _snapshotsByUnit.Keys)
        {
            if (await RefreshUnitSnapshotAsync(unit, CancellationToken.None) is { ActiveState: "activating" }) _interrupted.Add(unit);
        }
    }

    /// <summary>Returns the cgroups of the units, or none if freezing would not be right for one of them.</summary>
    public IReadOnlyList<ControlGroup> FindCgroupsToFreeze()
    {
        var groups = _snapshotsByUnit.Values.Select(static report => report is { MayBeFrozen: true } ? FindCgroup(report) : null).ToList();
        return groups.Contains(null) ? [] : [.. groups.OfType<ControlGroup>()];
    }

    /// <summary>Returns whether a unit's main process runs outside its cgroup, as in a login session of its own.</summary>
    public bool HasEscapedMainProcess() =>
        _snapshotsByUnit.Values.Any(static report => report is { MainPid: not 0 and var main }
            && FindCgroup(report)?.ListProcessIds().Contains(main) != true && ProcessEntry.Read(main) is { IsZombie: false });

    /// <summary>Immediately kills or pauses the units' processes, without querying systemd.</summary>
    public void KillOrPause()
    {
        lock (_gate)
        {
            foreach (var report in _snapshotsByUnit.Values)
            {
                if (report is null or { NeedsSigterm: true } || FindCgroup(report) is not { } group) continue;
                ProcessFamily.Signal(group.ListProcessKeys(), report.NeedsStopCommands ? ProcessCalls.SignalStop : ProcessCalls.SignalKill);
            }
        }
    }

    /// <summary>Continues the units' stopped processes, unless the token shows that they may have been paused for a forced stop.</summary>
    public void Resume(CancellationToken forceStop)
    {
        lock (_gate)
        {
            if (forceStop.IsCancellationRequested) return;
            foreach (var group in _snapshotsByUnit.Values.Select(FindCgroup).OfType<ControlGroup>())
                ProcessFamily.Signal(group.ListProcessKeys(), ProcessCalls.SignalContinue);
        }
    }

    /// <summary>
    /// Kills the processes that can safely be killed now, and resumes running stop commands. Called repeatedly until the units are down.
    /// </summary>
    public async Task ForceStopAsync()
    {
        foreach (var (unit, earlier) in _snapshotsByUnit)
        {
            // List the processes before fetching the report, so that a stop command that starts in between is not in the list and is not
            // killed.
            var group = FindCgroup(earlier);
            List<ProcessEntry> processes =
                [.. (group?.ListProcessKeys() ?? []).Select(static key => ProcessEntry.Read(key.Id)).OfType<ProcessEntry>()];
            if (await RefreshUnitSnapshotAsync(unit, CancellationToken.None) is not { } report
                || (report.NeedsSigterm && !report.IsInactiveOrFailed))
                continue;
            if (report.ActiveState == "activating") _interrupted.Add(unit);
            var protectStopCommands = report.NeedsStopCommands
                || (report.StopCommandPid != 0 && !unit.EndsWith(".service", StringComparison.Ordinal));
            SignalUnitProcesses(report, processes, protectStopCommands);
            if (report.IsInactiveOrFailed) continue;
            if (!protectStopCommands) await SignalViaSystemctlAsync(unit, "all", "SIGKILL");
            // The main process may be outside the unit's cgroup.
            else if (report.IsStopping && report.MainPid != 0) await SignalViaSystemctlAsync(unit, "main", "SIGKILL");
            else if (FindCgroup(report) is null && report is { ActiveState: "active", HasJob: false })
                await SignalViaSystemctlAsync(unit, "all", "SIGSTOP");
        }
    }

    /// <summary>
    /// Terminates processes left in units that systemd reports as stopped or failed, because it could not kill them or was configured not
    /// to. Returns false if there were none.
    /// </summary>
    public async Task<bool> TerminateLeftoversAsync(Func<bool> shouldKill)
    {
        List<ControlGroup> groups =
            [.. _snapshotsByUnit.Values.Select(FindCgroup).OfType<ControlGroup>().Where(static group => group.HasProcesses)];
        ProcessFamily.Signal(groups.SelectMany(static group => group.ListProcessKeys()), ProcessCalls.SignalTerminate);
        await time.PollUntilAsync(() =>
        {
            if (!groups.Exists(static group => group.HasProcesses)) return true;
            if (shouldKill()) ProcessFamily.Signal(groups.SelectMany(static group => group.ListProcessKeys()), ProcessCalls.SignalKill);
            return false;
        }, KillRetryInterval, CancellationToken.None);

        return groups.Count > 0;
    }

    /// <summary>Returns a message that explains why the units' stop is not confirmed, or null if it is.</summary>
    public async Task<string?> GetUnconfirmedStopReasonAsync()
    {
        foreach (var unit in _snapshotsByUnit.Keys)
        {
            if (await RefreshUnitSnapshotAsync(unit, CancellationToken.None) is not { } report)
                return $"systemd did not report how unit {unit} stopped";
            if (!report.IsInactiveOrFailed) return $"unit {unit} is still {report.ActiveState}";
            if (report.GetUnconfirmedStopReason(_startedAt, _interrupted.Contains(unit)) is { } reason)
            {
                return $"the workload of unit {unit} may still be running: {reason}. Stop it manually, then run: "
                    + $"systemctl reset-failed {unit}";
            }
        }

        return null;
    }

    /// <summary>
    /// Returns a unit's cgroup if the unit is a service, since only services have their own. An empty path would mean the root cgroup.
    /// </summary>
    private static ControlGroup? FindCgroup(SystemdUnitSnapshot? report) =>
        report is not null && Path.GetExtension(report.CgroupPath) == ".service" ? ControlGroup.FindByName(report.CgroupPath) : null;

    /// <summary>Returns the PIDs of a command and its descendants. systemd starts each command in its own session.</summary>
    private static HashSet<int> FindDescendants(int leader, List<ProcessEntry> processes)
    {
        HashSet<int> family = [];
        bool IsNew(ProcessEntry each) =>
            !family.Contains(each.Key.Id) && (each.Key.Id == leader || each.Session == leader || family.Contains(each.Parent));
        while (leader != 0 && processes.FindIndex(IsNew) is >= 0 and var next) family.Add(processes[next].Key.Id);
        return family;
    }

    private void SignalUnitProcesses(SystemdUnitSnapshot report, List<ProcessEntry> processes, bool protectStopCommands)
    {
        var stopping = FindDescendants(protectStopCommands ? report.StopCommandPid : 0, processes);
        var paused = protectStopCommands && SystemdService.IsRunningOrStarting(report.ActiveState) && report.ActiveState != "activating"
            ? report.MainPid
            : 0;
        IEnumerable<ProcessKey> Keys(Func<int, bool> predicate) =>
            processes.Select(static each => each.Key).Where(key => predicate(key.Id));
        lock (_gate)
        {
            if (report.StopNeedsLiveProcesses && (report.ActiveState == "active" || report.StopCommandPid != 0))
            {
                ProcessFamily.Signal(
                    Keys(static _ => true), report.StopCommandPid != 0 ? ProcessCalls.SignalContinue : ProcessCalls.SignalStop);
                return;
            }

            // Pause the main process first, or it would exit when its children are killed.
            ProcessFamily.Signal(Keys(id => id == paused), ProcessCalls.SignalStop);
            ProcessFamily.Signal(Keys(id => id != paused && !stopping.Contains(id)), ProcessCalls.SignalKill);
            ProcessFamily.Signal(Keys(stopping.Contains), ProcessCalls.SignalContinue);
        }
    }

    /// <summary>
    /// Sends a signal with <c>systemctl kill</c>. A failure can be ignored: either the unit has stopped, or the next round repeats the
    /// signal.
    /// </summary>
    private Task<string?> SignalViaSystemctlAsync(string unit, string target, string signal) =>
        runCommand(
            [SystemdService.SystemctlPath, "kill", $"--kill-who={target}", $"--signal={signal}", "--", unit], CancellationToken.None);
}

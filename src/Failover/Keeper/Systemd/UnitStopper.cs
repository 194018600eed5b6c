using Membership.Keeper.Processes;
using Membership.Keeper.Services;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Systemd;

/// <summary>
/// Force-stops the systemd units of one resource without skipping their stop commands, and verifies that they have stopped.
/// </summary>
/// <remarks>
/// systemd skips <c>ExecStop=</c> if the main process is killed before the stop begins, and <c>systemctl kill</c> also kills a running
/// <c>ExecStop=</c>. So a unit with stop commands is first paused with SIGSTOP, and killed once its stop has begun. Not thread-safe, except
/// for <see cref="KillOrPause"/>.
/// </remarks>
internal sealed class UnitStopper(UnitSet units, ServiceCommandRunner commands, TimeProvider time)
{
    private const long NanosecondsPerMicrosecond = 1000;

    private static readonly TimeSpan KillRetryInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>Serializes <see cref="KillOrPause"/> with the SIGCONT that resumes a stop command.</summary>
    private readonly Lock _gate = new();
    private readonly HashSet<string> _interrupted = [];

    /// <summary>The units that were frozen at a kill, and so have no external workload. Protected by <see cref="_gate"/>.</summary>
    private readonly HashSet<string> _wereFrozen = [];
    private long _startedAt;
    private long? _stopBeganAt;

    /// <summary>A unit that was running a stop command in its latest report, or null.</summary>
    public string? UnitWithStopCommand => units.Members.FirstOrDefault(static report => report.StopCommandPid != 0)?.Name;

    /// <summary>Records that the resource starts now, so that earlier failures of its units are ignored.</summary>
    public void MarkStarted() => _startedAt = LeasePage.MonotonicNowNs / NanosecondsPerMicrosecond;

    /// <summary>Records which units are still starting, because the stop that follows cancels their start.</summary>
    public void MarkStopping()
    {
        _stopBeganAt ??= LeasePage.MonotonicNowNs / NanosecondsPerMicrosecond;
        _interrupted.UnionWith(units.Members.Where(static unit => unit.ActiveState == "activating").Select(static unit => unit.Name));
    }

    /// <summary>Returns the command that stops all the units and waits for them, or null if none is known.</summary>
    public IReadOnlyList<string>? BuildStopCommand() => units.Members.Count == 0
        ? null
        :
        [
            SystemdService.SystemctlPath, "stop", "--",
            .. units.Members.Where(static (unit, index) => index == 0 || !unit.IsAtRest).Select(static unit => unit.Name),
        ];

    /// <summary>
    /// Lets the next stop skip systemd's job queue. At a shutdown, systemd queues the stops behind the daemon's, while the daemon waits
    /// for them. The resource's own unit does not even wait for a slow dependent, which would use up its stop timeout.
    /// </summary>
    public async Task ExpediteStopAsync()
    {
        foreach (var unit in units.Members) _ = await units.RefreshAsync(unit);
        var candidates = units.Members.Any(static unit => unit.IsStopping) ? units.Members.Take(1) : units.Members;
        if (candidates.FirstOrDefault(static unit => unit.HasJob && !unit.IsStopping) is { } next) await QueueStopFirstAsync([next.Name]);
    }

    /// <summary>Immediately kills or pauses the units' processes, without querying systemd.</summary>
    /// <remarks>Of a frozen unit, only the main process is paused. systemd may be blocked on a command that it has spawned there.</remarks>
    public void KillOrPause()
    {
        lock (_gate)
        {
            foreach (var report in units.Members)
            {
                if (report.NeedsSigterm || report.FindCgroup() is not { } group) continue;
                var isFrozen = group.IsFrozen;
                if (isFrozen) _wereFrozen.Add(report.Name);
                var byPause = group.ListProcessKeys()
                    .ToLookup(process => isFrozen ? report.StopNeedsMainProcess && process.Id == report.MainPid : report.NeedsStopCommands);
                ProcessFamily.Pause(byPause[true]);
                ProcessFamily.Signal(byPause[false], ProcessCalls.SignalKill);
            }
        }
    }

    /// <summary>Stops the units that <see cref="KillOrPause"/> has killed and that systemd would start again.</summary>
    public async Task PreventRestartsAsync()
    {
        string[] names = [.. from unit in units.Members where unit.IsRestartedBySystemd && WasMainKilled(unit) select unit.Name];
        if (names.Length > 0) await QueueStopFirstAsync(names);
    }

    /// <summary>Continues the units' stopped processes, unless the token shows that they may have been paused for a forced stop.</summary>
    public void Resume(CancellationToken forceStop)
    {
        lock (_gate)
        {
            if (forceStop.IsCancellationRequested) return;
            foreach (var group in units.Cgroups)
                ProcessFamily.Signal(group.ListProcessKeys(), ProcessCalls.SignalContinue);
        }
    }

    /// <summary>
    /// Kills the processes that can safely be killed now, and resumes running stop commands. Called repeatedly until the units are down.
    /// </summary>
    public async Task ForceStopAsync()
    {
        foreach (var earlier in units.Members)
        {
            // List the processes before fetching the report, so that a stop command that starts in between is not in the list and is not
            // killed.
            var (unit, group) = (earlier.Name, earlier.FindCgroup());
            List<ProcessEntry> processes =
                [.. (group?.ListProcessKeys() ?? []).Select(static key => ProcessEntry.Read(key.Id)).OfType<ProcessEntry>()];
            if (await units.RefreshAsync(earlier) is not { } report)
            {
                KillMainUnlessNeeded(earlier, processes);
                continue;
            }

            if (report.NeedsSigterm && !report.IsInactiveOrFailed) continue;
            if (report.ActiveState == "activating") _interrupted.Add(unit);
            var protectStopCommands = report.NeedsStopCommands || (report.StopCommandPid != 0 && !report.IsService);
            SignalUnitProcesses(report, processes, protectStopCommands);
            if (report.IsInactiveOrFailed) continue;
            if (!protectStopCommands) await SignalViaSystemctlAsync(unit, "all", "SIGKILL");
            // The main process may be outside the unit's cgroup.
            else if (report.IsStopping && report.MainPid != 0) await SignalViaSystemctlAsync(unit, "main", "SIGKILL");
            else if (report.FindCgroup() is null && report is { ActiveState: "active", HasJob: false })
                await SignalViaSystemctlAsync(unit, "all", "SIGSTOP");
        }
    }

    /// <summary>
    /// Terminates processes left in units that systemd reports as stopped or failed, because it could not kill them or was configured not
    /// to. Returns false if there were none.
    /// </summary>
    public async Task<bool> TerminateLeftoversAsync(Func<bool> shouldKill)
    {
        List<ControlGroup> groups = [.. units.Cgroups.Where(static group => group.HasProcesses)];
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
        // An earlier failure of a unit that merely requires the service, such as last night's backup, says nothing about this stop.
        var own = units.Own.ToList();
        foreach (var member in units.Members)
        {
            var (unit, since) = (member.Name, own.Contains(member) ? _startedAt : _stopBeganAt ?? _startedAt);
            if (await units.RefreshAsync(member) is not { } report) return $"systemd did not report how unit {unit} stopped";
            if (!report.IsInactiveOrFailed) return $"unit {unit} is still {report.ActiveState}";
            if (report.GetUnconfirmedStopReason(since, _interrupted.Contains(unit)) is { } reason)
            {
                return $"the workload of unit {unit} may still be running: {reason}. Stop it manually, then run: "
                    + $"systemctl reset-failed {unit}";
            }
        }

        return null;
    }

    private bool WasMainKilled(SystemdUnitSnapshot report)
    {
        lock (_gate) return !(_wereFrozen.Contains(report.Name) ? report.StopNeedsMainProcess : report.NeedsStopCommands);
    }

    /// <summary>Queues stops that wait for no other job. If this fails, the ordinary stop command still applies.</summary>
    private Task<string?> QueueStopFirstAsync(string[] names) => commands.QueryTextAsync(
        [SystemdService.SystemctlPath, "stop", "--no-block", "--job-mode=ignore-dependencies", "--", .. names], CancellationToken.None);

    /// <summary>Returns the PIDs of a command and its descendants. systemd starts each command in its own session.</summary>
    private static HashSet<int> FindDescendants(int leader, List<ProcessEntry> processes)
    {
        HashSet<int> family = [];
        bool IsNew(ProcessEntry each) =>
            !family.Contains(each.Key.Id) && (each.Key.Id == leader || each.Session == leader || family.Contains(each.Parent));
        while (leader != 0 && processes.FindIndex(IsNew) is >= 0 and var next) family.Add(processes[next].Key.Id);
        return family;
    }

    /// <summary>Does not wait for an unresponsive systemd. A frozen unit is killed even if that skips its stop commands.</summary>
    private void KillMainUnlessNeeded(SystemdUnitSnapshot report, List<ProcessEntry> processes)
    {
        lock (_gate)
        {
            if (!_wereFrozen.Contains(report.Name) && (report.StopNeedsMainProcess || report.HasExternalWorkload)) return;
            ProcessFamily.Signal(processes.Select(static each => each.Key).Where(key => key.Id == report.MainPid), ProcessCalls.SignalKill);
        }
    }

    private void SignalUnitProcesses(SystemdUnitSnapshot report, List<ProcessEntry> processes, bool protectStopCommands)
    {
        var stopping = FindDescendants(protectStopCommands ? report.StopCommandPid : 0, processes);
        var isRunning = SystemdService.IsRunningOrStarting(report.ActiveState) && report.ActiveState != "activating";
        var paused = isRunning && report.StopNeedsMainProcess ? report.MainPid : 0;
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
        commands.QueryTextAsync(
            [SystemdService.SystemctlPath, "kill", $"--kill-who={target}", $"--signal={signal}", "--", unit], CancellationToken.None);
}

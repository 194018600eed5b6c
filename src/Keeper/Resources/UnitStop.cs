using System.Collections.Immutable;
using Membership.Keeper.Processes;
using Membership.KeeperContract;

namespace Membership.Keeper.Resources;

/// <summary>Force-stops the systemd units of one resource without skipping their stop commands, and verifies that they have stopped.</summary>
/// <remarks>
/// systemd skips <c>ExecStop=</c> if the main process is killed before the stop begins, and <c>systemctl kill</c> also kills a running <c>ExecStop=</c>. So a unit with stop commands is first paused with SIGSTOP, and killed once its stop has begun. Not thread-safe, except for <see cref="Halt"/>.
/// </remarks>
/// <param name="ask">Runs a command and returns its output, or null if it fails or times out.</param>
internal sealed class UnitStop(Func<IReadOnlyList<string>, CancellationToken, Task<string?>> ask)
{
    private const long NanosecondsPerMicrosecond = 1000;

    private static readonly TimeSpan KillAgain = TimeSpan.FromMilliseconds(50);

    /// <summary>Serializes <see cref="Halt"/> with the SIGCONT that resumes a stop command.</summary>
    private readonly Lock _gate = new();
    private readonly HashSet<string> _interrupted = [];
    private ImmutableDictionary<string, UnitReport?> _units = ImmutableDictionary<string, UnitReport?>.Empty;   // The latest report for each unit.
    private long _since;

    /// <summary>Whether any unit was running a stop command in its latest report.</summary>
    public bool IsStopCommandRunning => _units.Values.Any(static report => report is { StopProcess: not 0 });

    /// <summary>Records that the resource starts now, so that earlier failures of its units are ignored.</summary>
    public void Begin() => _since = LeasePage.Now / NanosecondsPerMicrosecond;

    /// <summary>Tracks a unit without querying systemd.</summary>
    public void Add(string unit) => _units = _units.ContainsKey(unit) ? _units : _units.Add(unit, null);

    /// <summary>Tracks a unit and fetches its current report. Returns null if systemd did not respond.</summary>
    public async Task<UnitReport?> LearnAsync(string unit, CancellationToken cancellationToken)
    {
        Add(unit);
        if (await ask(UnitReport.Query(unit), cancellationToken) is not { } text) return null;
        if (new UnitReport(text) is not { State.Length: > 0 } report) return null;
        _units = _units.SetItem(unit, report);
        return report;
    }

    /// <summary>Records which units are still starting. Called before a graceful stop, which cancels a start in progress.</summary>
    public async Task PrepareAsync()
    {
        foreach (var unit in _units.Keys)
        {
            if (await LearnAsync(unit, CancellationToken.None) is { State: "activating" }) _interrupted.Add(unit);
        }
    }

    /// <summary>Immediately kills or pauses the units' processes, without querying systemd.</summary>
    public void Halt()
    {
        lock (_gate)
        {
            foreach (var report in _units.Values)
            {
                if (report is null or { NeedsTermination: true } || GroupOf(report) is not { } group) continue;
                ProcessFamily.Signal(group.Keys(), report.NeedsStopCommands ? Posix.SignalStop : Posix.SignalKill);
            }
        }
    }

    /// <summary>Kills the processes that can safely be killed now, and resumes running stop commands. Called repeatedly until the units are down.</summary>
    public async Task ForceAsync()
    {
        foreach (var (unit, earlier) in _units)
        {
            // List the processes before fetching the report, so that a stop command that starts in between is not in the list and is not killed.
            var group = GroupOf(earlier);
            List<ProcessEntry> processes = [.. (group?.Keys() ?? []).Select(static key => ProcessEntry.Of(key.Id)).OfType<ProcessEntry>()];
            if (await LearnAsync(unit, CancellationToken.None) is not { } report || (report.NeedsTermination && !report.IsDown)) continue;
            if (report.State == "activating") _interrupted.Add(unit);
            var isSpared = report.NeedsStopCommands || (report.StopProcess != 0 && !unit.EndsWith(".service", StringComparison.Ordinal));
            Signal(report, processes, isSpared);
            if (report.IsDown) continue;
            if (!isSpared) await SignalAsync(unit, "all", "SIGKILL");
            else if (report.IsStopping && report.MainProcess != 0) await SignalAsync(unit, "main", "SIGKILL");   // The main process may be outside the unit's cgroup.
            else if (GroupOf(report) is null && report is { State: "active", HasJob: false }) await SignalAsync(unit, "all", "SIGSTOP");
        }
    }

    /// <summary>Terminates processes left in units that systemd reports as stopped or failed, because it could not kill them or was configured not to. Returns false if there were none.</summary>
    public async Task<bool> EndRemainsAsync(Func<bool> isOver)
    {
        List<ControlGroup> groups = [.. _units.Values.Select(GroupOf).OfType<ControlGroup>().Where(static group => group.HasSomebody)];
        ProcessFamily.Signal(groups.SelectMany(static group => group.Keys()), Posix.SignalTerminate);
        while (groups.Exists(static group => group.HasSomebody))
        {
            if (isOver()) ProcessFamily.Signal(groups.SelectMany(static group => group.Keys()), Posix.SignalKill);
            await Task.Delay(KillAgain);
        }

        return groups.Count > 0;
    }

    /// <summary>Returns a message that explains why the units' stop is not confirmed, or null if it is.</summary>
    public async Task<string?> DoubtAsync()
    {
        foreach (var unit in _units.Keys)
        {
            if (await LearnAsync(unit, CancellationToken.None) is not { } report) return $"systemd did not report how unit {unit} stopped";
            if (!report.IsDown) return $"unit {unit} is still {report.State}";
            if (report.Doubt(_since, _interrupted.Contains(unit)) is { } doubt)
            {
                return $"the workload of unit {unit} may still be running: {doubt}. Stop it manually, then run: systemctl reset-failed {unit}";
            }
        }

        return null;
    }

    /// <summary>Returns a unit's cgroup if the unit is a service, since only services have their own. An empty path would mean the root cgroup.</summary>
    private static ControlGroup? GroupOf(UnitReport? report) =>
        report is not null && Path.GetExtension(report.Group) == ".service" ? ControlGroup.Named(report.Group) : null;

    /// <summary>Returns the PIDs of a command and its descendants. systemd starts each command in its own session.</summary>
    private static HashSet<int> FamilyOf(int leader, List<ProcessEntry> processes)
    {
        HashSet<int> family = [];
        bool IsNew(ProcessEntry each) =>
            !family.Contains(each.Key.Id) && (each.Key.Id == leader || each.Session == leader || family.Contains(each.Parent));
        while (leader != 0 && processes.FindIndex(IsNew) is >= 0 and var next) family.Add(processes[next].Key.Id);
        return family;
    }

    private void Signal(UnitReport report, List<ProcessEntry> processes, bool isSpared)
    {
        var stopping = FamilyOf(isSpared ? report.StopProcess : 0, processes);
        var paused = isSpared && SystemdService.IsUp(report.State) && report.State != "activating" ? report.MainProcess : 0;
        IEnumerable<ProcessKey> Keys(Func<int, bool> which) => processes.Select(static each => each.Key).Where(key => which(key.Id));
        lock (_gate)
        {
            if (report.NeedsProcessesToStop && (report.State == "active" || report.StopProcess != 0))
            {
                ProcessFamily.Signal(Keys(static _ => true), report.StopProcess != 0 ? Posix.SignalContinue : Posix.SignalStop);
                return;
            }

            ProcessFamily.Signal(Keys(id => id == paused), Posix.SignalStop);   // Pause the main process first, or it would exit when its children are killed.
            ProcessFamily.Signal(Keys(id => id != paused && !stopping.Contains(id)), Posix.SignalKill);
            ProcessFamily.Signal(Keys(stopping.Contains), Posix.SignalContinue);
        }
    }

    /// <summary>Sends a signal with <c>systemctl kill</c>. A failure can be ignored: either the unit has stopped, or the next round repeats the signal.</summary>
    private Task<string?> SignalAsync(string unit, string whom, string signal) =>
        ask([SystemdService.Program, "kill", $"--kill-who={whom}", $"--signal={signal}", "--", unit], CancellationToken.None);
}

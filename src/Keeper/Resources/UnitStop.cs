using System.Collections.Immutable;
using Membership.Keeper.Processes;
using Membership.KeeperContract;

namespace Membership.Keeper.Resources;

/// <summary>Forces the systemd units of one resource to end without losing their stop commands, and checks that they have ended.</summary>
/// <remarks>
/// systemd skips <c>ExecStop=</c> when the main process is killed before the stop begins, and <c>systemctl kill</c> also hits a running
/// <c>ExecStop=</c>. So such a unit is paused first, and killed once its stop has begun.
/// One caller at a time, except for <see cref="Halt"/>.
/// </remarks>
/// <param name="ask">Runs a command for its output; null if it failed or did not answer.</param>
internal sealed class UnitStop(Func<IReadOnlyList<string>, CancellationToken, Task<string?>> ask)
{
    private const long NanosecondsPerMicrosecond = 1000;

    private static readonly TimeSpan KillAgain = TimeSpan.FromMilliseconds(50);

    /// <summary>Orders <see cref="Halt"/> and the signal that resumes a stop command.</summary>
    private readonly Lock _gate = new();
    private readonly HashSet<string> _interrupted = [];
    private ImmutableDictionary<string, UnitReport?> _units = ImmutableDictionary<string, UnitReport?>.Empty;   // with the latest report
    private long _since;

    /// <summary>Whether a stop command was running at the latest report.</summary>
    public bool IsStopCommandRunning => _units.Values.Any(static report => report is { StopProcess: not 0 });

    /// <summary>The resource starts now: earlier failures of its units are not its own.</summary>
    public void Begin() => _since = LeasePage.Now / NanosecondsPerMicrosecond;

    /// <summary>Adds a unit without asking systemd about it.</summary>
    public void Add(string unit) => _units = _units.ContainsKey(unit) ? _units : _units.Add(unit, null);

    /// <summary>Adds a unit and fetches its report; null if systemd did not answer.</summary>
    public async Task<UnitReport?> LearnAsync(string unit, CancellationToken cancellationToken)
    {
        Add(unit);
        if (await ask(UnitReport.Query(unit), cancellationToken) is not { } text) return null;
        if (new UnitReport(text) is not { State.Length: > 0 } report) return null;
        _units = _units.SetItem(unit, report);
        return report;
    }

    /// <summary>Notes which units are still starting. Called before an orderly stop, which cancels a start.</summary>
    public async Task PrepareAsync()
    {
        foreach (var unit in _units.Keys)
        {
            if (await LearnAsync(unit, CancellationToken.None) is { State: "activating" }) _interrupted.Add(unit);
        }
    }

    /// <summary>Kills or pauses the processes of the units at once, without asking systemd.</summary>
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

    /// <summary>Kills what can be killed now and resumes running stop commands. Called repeatedly until the units are down.</summary>
    public async Task ForceAsync()
    {
        foreach (var (unit, earlier) in _units)
        {
            // Listed before the report is fetched: a stop command that begins in between is not in the list.
            var group = GroupOf(earlier);
            List<ProcessEntry> processes = [.. (group?.Keys() ?? []).Select(static key => ProcessEntry.Of(key.Id)).OfType<ProcessEntry>()];
            if (await LearnAsync(unit, CancellationToken.None) is not { } report || (report.NeedsTermination && !report.IsDown)) continue;
            if (report.State == "activating") _interrupted.Add(unit);
            var isSpared = report.NeedsStopCommands || (report.StopProcess != 0 && !unit.EndsWith(".service", StringComparison.Ordinal));
            Signal(report, processes, isSpared);
            if (report.IsDown) continue;
            if (!isSpared) await SignalAsync(unit, "all", "SIGKILL");
            else if (report.IsStopping && report.MainProcess != 0) await SignalAsync(unit, "main", "SIGKILL");   // wherever it runs
            else if (GroupOf(report) is null && report is { State: "active", HasJob: false }) await SignalAsync(unit, "all", "SIGSTOP");
        }
    }

    /// <summary>Systemd calls a unit stopped or failed while something of it still runs that it could not kill, or was told to leave alone. False: nothing does.</summary>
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

    /// <summary>Why the units do not count as stopped, as a sentence; null if they do.</summary>
    public async Task<string?> DoubtAsync()
    {
        foreach (var unit in _units.Keys)
        {
            if (await LearnAsync(unit, CancellationToken.None) is not { } report) return $"systemd does not report how unit {unit} ended";
            if (!report.IsDown) return $"unit {unit} is still {report.State}";
            if (report.Doubt(_since, _interrupted.Contains(unit)) is { } doubt)
            {
                return $"the workload of unit {unit} may still run: {doubt}. End it by hand, then run: systemctl reset-failed {unit}";
            }
        }

        return null;
    }

    /// <summary>Only a service has a cgroup to itself. An empty path would name the root of all cgroups.</summary>
    private static ControlGroup? GroupOf(UnitReport? report) =>
        report is not null && Path.GetExtension(report.Group) == ".service" ? ControlGroup.Named(report.Group) : null;

    /// <summary>The command with its descendants. systemd starts each command in a session of its own.</summary>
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

            ProcessFamily.Signal(Keys(id => id == paused), Posix.SignalStop);   // first, or it would exit when its children are killed
            ProcessFamily.Signal(Keys(id => id != paused && !stopping.Contains(id)), Posix.SignalKill);
            ProcessFamily.Signal(Keys(stopping.Contains), Posix.SignalContinue);
        }
    }

    /// <summary>A failure needs no handling: the unit has ended meanwhile, or the next round repeats the signal.</summary>
    private Task<string?> SignalAsync(string unit, string whom, string signal) =>
        ask([SystemdService.Program, "kill", $"--kill-who={whom}", $"--signal={signal}", "--", unit], CancellationToken.None);
}

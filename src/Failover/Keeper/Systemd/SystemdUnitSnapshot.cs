using System.Globalization;
using Membership.Linux;

namespace Membership.Keeper.Systemd;

/// <summary>
/// A snapshot of a systemd unit's properties, used to decide where its workload runs and whether a stop has provably ended it.
/// </summary>
/// <remarks>Every conclusion depends only on the snapshot, so a restarted keeper reaches the same one.</remarks>
internal sealed class SystemdUnitSnapshot
{
    /// <summary>The properties that list the units to which systemd passes on a stop.</summary>
    public const string StopPropagationProperties = "ConsistsOf,BoundBy,RequiredBy,RequisiteOf,PropagatesStopTo";

    /// <summary>The variable that a unit can set in <c>Environment=</c> to override <see cref="HasExternalWorkload"/>.</summary>
    private const string WorkloadVariable = "MEMBERSHIP_WORKLOAD";

    private const string QueriedProperties = "ActiveState,Result,Job,Type,RemainAfterExit,Environment,ControlGroup,MainPID,ControlPID,"
        + $"WatchdogUSec,Restart,Names,Triggers,Accept,{UnitTimeouts.Properties},{StopPropagationProperties},"
        + "ExecStart,ExecStop,ExecStopPost,ExecMainPID,ExecMainCode,ExecMainStatus,ExecMainExitTimestampMonotonic,"
        + "InactiveExitTimestampMonotonic,ActiveEnterTimestampMonotonic,ActiveExitTimestampMonotonic,InactiveEnterTimestampMonotonic";

    private const int CldExitedCode = 1;   // CLD_EXITED

    private readonly Dictionary<string, string> _values;
    private readonly IReadOnlyList<UnitExecCommand> _startCommands;
    private readonly IReadOnlyList<UnitExecCommand> _stopCommands;
    private readonly IReadOnlyList<UnitExecCommand> _stopPostCommands;

    /// <param name="text">The output of <see cref="BuildQuery"/>.</param>
    public SystemdUnitSnapshot(string name, string text)
    {
        Name = name;
        _values = text.Split('\n').Select(static line => line.Split('=', 2)).Where(static pair => pair.Length == 2)
            .DistinctBy(static pair => pair[0]).ToDictionary(static pair => pair[0], static pair => pair[1]);
        _startCommands = UnitExecCommand.Parse(text, "ExecStart");
        _stopCommands = UnitExecCommand.Parse(text, "ExecStop");
        _stopPostCommands = UnitExecCommand.Parse(text, "ExecStopPost");
    }

    public string Name { get; }

    /// <summary>All names of the unit.</summary>
    public IReadOnlyList<string> Aliases => GetUnits("Names");

    /// <summary>The units that are <c>PartOf=</c> this one.</summary>
    public IReadOnlyList<string> Parts => GetUnits("ConsistsOf");

    public IEnumerable<string> StoppedWithIt => StopPropagationProperties.Split(',').SelectMany(GetUnits);

    public UnitTimeouts Timeouts => UnitTimeouts.Parse(_values);

    public bool IsService => Path.GetExtension(Name) == ".service";

    public bool IsRestartedBySystemd => GetText("Restart") is not ("" or "no");

    /// <summary>Whether the unit is neither running nor about to start.</summary>
    public bool IsAtRest => IsInactiveOrFailed && !HasJob;

    /// <summary>Whether the unit runs nothing and its stop undoes nothing, like a target or Debian's postgresql.service.</summary>
    public bool OnlyGroupsUnits => Path.GetExtension(Name) == ".target"
        || (ActiveState == "active" && HasNoMainProcess && !NeedsStopCommands && !CallsWorkloadManager && !DeclaresWorkload("external")
            && FindCgroup() is not { HasProcesses: true });

    /// <summary>Whether systemd gave up waiting for the unit's last start.</summary>
    public bool HasStartTimedOut => GetText("Result") == "timeout" && !HasStarted;

    public string ActiveState => GetText("ActiveState");

    public bool IsInactiveOrFailed => ActiveState is "inactive" or "failed";

    public bool IsStopping => ActiveState == "deactivating";

    public bool HasJob => GetText("Job") is not ("" or "0");

    /// <summary>The PID of the unit's main process, or 0 if there is none.</summary>
    public int MainPid => (int)GetNumber("MainPID");

    /// <summary>The PID of the running <c>ExecStop=</c>, <c>ExecStopPost=</c> or <c>umount</c> command, or 0 if there is none.</summary>
    public int StopCommandPid => IsStopping ? (int)GetNumber("ControlPID") : 0;

    /// <summary>Whether the workload can outlive the unit's processes, as a container, a virtual machine or a mount does.</summary>
    public bool HasExternalWorkload =>
        DeclaresWorkload("external") || (!DeclaresWorkload("internal") && (HasNoMainProcess || CallsWorkloadManager));

    /// <summary>Whether the workload is external, and is not merely a daemon in the unit's cgroup that systemd has lost track of.</summary>
    public bool SurvivesKill => HasExternalWorkload
        && (DeclaresWorkload("external") || CallsWorkloadManager
            || (ActiveState == "active" && NeedsStopCommands && FindCgroup() is not { HasProcesses: true }));

    /// <summary>Whether freezing the unit's cgroup halts its workload, and systemd would not kill it for its silence.</summary>
    public bool MayBeFrozen => !HasExternalWorkload && GetText("WatchdogUSec") is "0" or "infinity";

    /// <summary>Whether the unit has stop commands that must run, so that killing all its processes must not abort or skip them.</summary>
    public bool NeedsStopCommands =>
        !DeclaresWorkload("internal") && _stopCommands.Concat(_stopPostCommands).Any(static command => !command.OnlySignalsMainProcess);

    /// <summary>Whether the main process must live until the stop begins. systemd runs <c>ExecStopPost=</c> even after a kill.</summary>
    public bool StopNeedsMainProcess =>
        NeedsStopCommands && (HasExternalWorkload || _stopCommands.Any(static command => !command.OnlySignalsMainProcess));

    /// <summary>Whether only the unit's main process can stop the external workload, by forwarding systemd's SIGTERM.</summary>
    public bool NeedsSigterm =>
        HasExternalWorkload && !HasNoMainProcess
        && _stopCommands.All(static command => command.OnlySignalsMainProcess)
        && !_stopPostCommands.Any(static command => command.CallsWorkloadManager);

    /// <summary>Whether the unit's stop commands may fail, and so prove nothing, if its processes have already been killed.</summary>
    public bool StopNeedsLiveProcesses => HasExternalWorkload && NeedsStopCommands && HasNoMainProcess && GetText("Type") == "oneshot";

    private bool CallsWorkloadManager =>
        !_startCommands.Any(static command => command.RunsSupervisord)
        && _startCommands.Concat(StopCommands).Any(static command => command.CallsWorkloadManager);

    private IReadOnlyList<UnitExecCommand> StopCommands => _stopCommands.Count > 0 ? _stopCommands : _stopPostCommands;

    private bool HasNoMainProcess =>
        GetText("RemainAfterExit") == "yes"
        && (GetText("Type") == "oneshot" || GetNumber("ExecMainPID") == 0 || (HasMainExitedBeforeStop && GetNumber("ExecMainStatus") == 0));

    /// <summary>Whether the main process exited while the unit was active, rather than as a result of the stop.</summary>
    private bool HasMainExitedBeforeStop =>
        GetNumber("ExecMainCode") == CldExitedCode
        && (ActiveState == "active" || GetNumber("ExecMainExitTimestampMonotonic") <= GetNumber("ActiveExitTimestampMonotonic"));

    private bool HasStarted => GetNumber("ActiveEnterTimestampMonotonic") >= GetNumber("InactiveExitTimestampMonotonic");

    private bool WasKilled => GetText("Result") is "signal" or "core-dump" or "timeout" or "watchdog" or "oom-kill";

    /// <summary>Returns the systemctl command whose output this class parses.</summary>
    public static IReadOnlyList<string> BuildQuery(string unit) =>
        [SystemdService.SystemctlPath, "show", $"--property={QueriedProperties}", "--", unit];

    /// <summary>Returns the cgroup of a service. An inactive unit has an empty path, which would mean the root cgroup.</summary>
    public ControlGroup? FindCgroup() =>
        GetText("ControlGroup") is var path && Path.GetExtension(path) == ".service" ? ControlGroup.FindByName(path) : null;

    /// <summary>Returns whether this is a socket unit that can start no other units than the given ones.</summary>
    public bool IsSocketOf(IEnumerable<SystemdUnitSnapshot> units) =>
        GetText("Accept") == "no" && !GetUnits("Triggers").Except(units.SelectMany(static unit => unit.Aliases)).Any();

    /// <summary>Returns why the workload of an inactive or failed unit may still be running, or null if it has ended.</summary>
    /// <remarks>Stopping a failed unit runs no command, so the result stays the same until the unit is started or reset.</remarks>
    /// <param name="since">
    /// When the resource was started, in CLOCK_MONOTONIC microseconds. Earlier failures belong to an earlier run.
    /// </param>
    /// <param name="wasStartInterrupted">Whether the stop was requested while the unit was still starting.</param>
    public string? GetUnconfirmedStopReason(long since, bool wasStartInterrupted)
    {
        if (ActiveState != "failed" || !HasExternalWorkload || GetNumber("InactiveEnterTimestampMonotonic") < since) return null;
        if (NeedsSigterm && WasKilled) return "it was killed and has no ExecStop";
        if (StopCommands.Count == 0) return null;
        if (GetText("Result") == "timeout") return HasStarted ? "its stop timed out" : "its start timed out";

        // systemd skips ExecStop when the start fails or the main process exits with an error. In that case the program itself has reported
        // that it ended.
        var hasEndedItself = HasStarted ? HasMainExitedBeforeStop && GetNumber("ExecMainStatus") != 0 : !WasKilled && !wasStartInterrupted;
        var (stop, cleanup) = hasEndedItself
            ? (_stopCommands.Where(static command => command.HasRun), _stopPostCommands.Where(static command => command.HasRun))
            : (_stopCommands, _stopPostCommands);
        return DescribeFailure("ExecStop", stop) ?? DescribeFailure("ExecStopPost", cleanup);
    }

    private static string? DescribeFailure(string setting, IEnumerable<UnitExecCommand> commands) =>
        commands.FirstOrDefault(static command => !command.HasSucceeded) is { } failed
            ? $"its {setting} {failed.OutcomeDescription}"
            : null;

    private bool DeclaresWorkload(string location) => GetText("Environment").Split(' ').Contains($"{WorkloadVariable}={location}");

    private string[] GetUnits(string property) => UnitProperties.SplitNames(GetText(property));

    private string GetText(string property) => _values.GetValueOrDefault(property, "");

    private long GetNumber(string property) => long.TryParse(GetText(property), CultureInfo.InvariantCulture, out var number) ? number : 0;
}

using System.Globalization;
using Membership.Keeper.Processes;
using Membership.Keeper.Services;

namespace Membership.Keeper.Systemd;

/// <summary>A service that is a systemd unit, controlled through systemctl.</summary>
internal sealed class SystemdService(SystemdSettings settings) : IServiceCommands
{
    public const string SystemctlPath = "/usr/bin/systemctl";

    /// <summary>The marker variable for query processes that belong to no resource.</summary>
    public const string QueryMarker = "MEMBERSHIP_LOOK=1";

    private const string StatusProperties = "--property=LoadState,ActiveState,SubState,Result,Job,NRestarts,MainPID,"
        + $"{UnitTimeouts.Properties},{SystemdUnitSnapshot.StopPropagationProperties}";

    /// <summary>Whether the host was booted with systemd. See sd_booted(3).</summary>
    public static bool IsHostBooted => Directory.Exists("/run/systemd/system");

    /// <summary>The units that run on behalf of this one, if it has no process of its own.</summary>
    public IReadOnlyList<string> PartOfUnits { get; init; } = [];

    public string Name => $"unit {settings.Unit}";

    public IReadOnlyList<string> StartCommand => [SystemctlPath, "start", "--", settings.Unit];

    public IReadOnlyList<string> StopCommand => [SystemctlPath, "stop", "--", settings.Unit];

    public IReadOnlyList<string> StatusCommand => [SystemctlPath, "show", StatusProperties, "--", settings.Unit, .. PartOfUnits];

    public string Unit => settings.Unit;

    public bool IsInstalled => true;   // If the unit is missing, systemctl reports that.

    /// <summary>
    /// Returns the command that shows whether a unit is masked. The init.d script of a masked unit does nothing and reports success.
    /// </summary>
    public static IReadOnlyList<string> BuildLoadStateQuery(string unit) =>
        [SystemctlPath, "show", "--property=LoadState", "--value", "--", unit];

    /// <summary>
    /// Runs a systemctl command that belongs to no resource and returns its trimmed output. Returns null if it fails or times out.
    /// </summary>
    public static async Task<string?> QueryAsync(
        CommandOutputPipe outputPipe, ChildProcesses children, IReadOnlyList<string> command, TimeSpan timeout) =>
        await outputPipe.RunAsync(children, new SpawnRequest(command, "/", ProgramEnvironment.Build(null, QueryMarker)), timeout)
            is ({ IsSuccess: true }, var text)
            ? text.Trim()
            : null;

    /// <summary>
    /// Returns the command that shows the state and triggers of several units. Parse its output with <see cref="UnitProperties"/> and
    /// <see cref="IsRunningOrStarting"/>.
    /// </summary>
    public static IReadOnlyList<string> BuildStatesQuery(IEnumerable<string> units) =>
    [
        SystemctlPath, "show", "--property=Id,LoadState,ActiveState,Job,UnitFileState,TriggeredBy,WantedBy,SourcePath,DropInPaths",
        "--", .. units,
    ];

    /// <summary>Returns whether an ActiveState value means that the unit is running or starting.</summary>
    public static bool IsRunningOrStarting(string activeState) => activeState is "active" or "reloading" or "refreshing" or "activating";

    /// <summary>Returns a line of systemctl without its closing advice to run journalctl, or null if the line has no such advice.</summary>
    public static string? RemoveJournalHint(string line) =>
        line.IndexOf("See ", StringComparison.Ordinal) is >= 0 and var hint
        && line.AsSpan(hint).Contains("journalctl", StringComparison.Ordinal)
            ? line[..hint].TrimEnd(' ', '.')
            : null;

    public SystemdService WithParts(IReadOnlyList<string> parts) => new(settings) { PartOfUnits = parts };

    public ServiceStatus ParseStatus(ExitStatus exitStatus, string text)
    {
        if (!exitStatus.IsSuccess)
            return new ServiceStatus(
                ServiceState.Unknown,
                $"cannot be queried: systemctl {exitStatus}; last output: "
                + ProgramOutput.Quote(text.TrimEnd().Split('\n')[^1].Trim()));
        var statuses = UnitProperties.Parse(text, 1 + PartOfUnits.Count).Select(ParseUnit).ToList();
        var own = statuses[0] with
        {
            Restarts = statuses.Sum(static status => status.Restarts),
            WasStoppedInOrder = statuses.Exists(static status => status.WasStoppedInOrder)
                && statuses.TrueForAll(static status => status.WasStoppedInOrder || status.State == ServiceState.Running),
            Report = text,
        };
        var other = statuses.FindIndex(status => status.State != own.State);
        if (other < 0) return own;
        // The unit and its parts are in different states.
        var state = statuses.Exists(static status => status.State == ServiceState.Unknown) ? ServiceState.Unknown
            : statuses.Exists(static status => status.State == ServiceState.Transitioning) ? ServiceState.Transitioning
            : statuses.Exists(static status => status.State == ServiceState.Exiting) ? ServiceState.Exiting
            : ServiceState.Restarting;
        return own with
        {
            State = state,
            Description = $"{own.Description}, but its member unit {PartOfUnits[other - 1]} {statuses[other].Description}",
        };
    }

    private static ServiceStatus ParseUnit(IReadOnlyDictionary<string, string> unit)
    {
        string GetProperty(string property) => unit.GetValueOrDefault(property, "");
        var (activeState, subState) = (GetProperty("ActiveState"), GetProperty("SubState"));
        var hasJob = GetProperty("Job") is not ("" or "0");
        var state = activeState switch
        {
            "active" or "reloading" or "refreshing" => ServiceState.Running,
            "activating" when subState.StartsWith("auto-restart", StringComparison.Ordinal) => ServiceState.Restarting,
            "deactivating" when !hasJob => ServiceState.Exiting,   // a stop or a restart on request has a job
            "activating" or "deactivating" => ServiceState.Transitioning,
            // A pending job means that a restart is between its stop and its start.
            "inactive" or "failed" => hasJob ? ServiceState.Transitioning : ServiceState.Stopped,
            _ => ServiceState.Unknown,
        };
        var description = GetProperty("LoadState") == "not-found"
            ? "is not installed on this node"
            : state == ServiceState.Exiting ? $"has exited ({GetProperty("Result")}), and is deactivating ({subState})"
            : $"is {activeState} ({(activeState == "failed" ? GetProperty("Result") : subState)})";
        return new ServiceStatus(
            state, description, int.TryParse(GetProperty("NRestarts"), CultureInfo.InvariantCulture, out var restarts) ? restarts : 0)
        {
            WasStoppedInOrder = !hasJob
                && (activeState == "inactive" || (state == ServiceState.Exiting && GetProperty("Result") == "success")),
        };
    }
}

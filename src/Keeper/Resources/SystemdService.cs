using System.Globalization;
using Membership.Keeper.Processes;

namespace Membership.Keeper.Resources;

/// <summary>A service that is a systemd unit, controlled through systemctl.</summary>
internal sealed class SystemdService(SystemdSettings settings) : IService
{
    public const string Program = "/usr/bin/systemctl";

    /// <summary>The marker variable for query processes that belong to no resource.</summary>
    public const string LookMark = "MEMBERSHIP_LOOK=1";

    /// <summary>The units that run on behalf of this one, if it has no process of its own.</summary>
    public IReadOnlyList<string> Parts { get; init; } = [];

    public string Name => $"unit {settings.Unit}";

    public IReadOnlyList<string> Start => [Program, "start", "--", settings.Unit];

    public IReadOnlyList<string> Stop => [Program, "stop", "--", settings.Unit, .. Parts];

    public IReadOnlyList<string> StopAtOnce => [Program, "stop", "--job-mode=ignore-dependencies", "--", settings.Unit, .. Parts];

    public IReadOnlyList<string> Status => [Program, "show", "--property=LoadState,ActiveState,SubState,Result,Job,NRestarts", "--", settings.Unit, .. Parts];

    public string Unit => settings.Unit;

    public IReadOnlyDictionary<string, string>? Environment => null;

    public bool KnowsItsEnd => true;

    public bool IsInstalled => true;   // If the unit is missing, systemctl reports that.

    /// <summary>Returns the command that shows whether a unit is masked. The init.d script of a masked unit does nothing and reports success.</summary>
    public static IReadOnlyList<string> LoadStateOf(string unit) => [Program, "show", "--property=LoadState", "--value", "--", unit];

    /// <summary>Runs a systemctl command that belongs to no resource and returns its trimmed output. Returns null if it fails or times out.</summary>
    public static async Task<string?> AskAsync(AnswerPipe answers, Children children, IReadOnlyList<string> command, TimeSpan limit) =>
        await answers.AskAsync(children, new ProgramStart(command, "/", ProgramEnvironment.Of(null, LookMark)), limit) is ({ IsSuccess: true }, var text) ? text.Trim() : null;

    /// <summary>Returns the command that shows a unit's cgroup and the units that stop together with it.</summary>
    public static IReadOnlyList<string> PlaceOf(string unit) => [Program, "show", "--property=ControlGroup,ConsistsOf", "--", unit];

    /// <summary>Returns the command that shows the state and triggers of several units. Parse its output with <see cref="UnitText"/> and <see cref="IsUp"/>.</summary>
    public static IReadOnlyList<string> StatesOf(IEnumerable<string> units) => [Program, "show", "--property=Id,ActiveState,UnitFileState,TriggeredBy", "--", .. units];

    /// <summary>Returns whether an ActiveState value means that the unit is running or starting.</summary>
    public static bool IsUp(string active) => active is "active" or "reloading" or "refreshing" or "activating";

    public IService BySystemd(IReadOnlyList<string> parts) => parts.Count == 0 ? this : new SystemdService(settings) { Parts = parts };

    public ServiceAnswer Read(ExitStatus how, string text)
    {
        if (!how.IsSuccess) return new ServiceAnswer(ServiceState.Unknown, $"cannot be queried: systemctl {how}; last output: {text.Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries).LastOrDefault()}");
        var answers = UnitText.Read(text, 1 + Parts.Count).Select(Read).ToList();
        var (own, waits) = (answers[0], answers.Exists(static answer => answer.Waits));
        var other = answers.FindIndex(answer => answer.State != own.State);
        if (other < 0) return own with { Restarts = answers.Sum(static answer => answer.Restarts), Waits = waits };
        // The unit and its parts are in different states.
        var state = answers.Exists(static answer => answer.State == ServiceState.Unknown) ? ServiceState.Unknown : answers.Exists(static answer => answer.State == ServiceState.Changing) ? ServiceState.Changing : ServiceState.ComingBack;
        return new ServiceAnswer(state, $"{own.Said}, but its member unit {Parts[other - 1]} {answers[other].Said}", Waits: waits);
    }

    private static ServiceAnswer Read(IReadOnlyDictionary<string, string> unit)
    {
        string Of(string property) => unit.GetValueOrDefault(property, "");
        var (active, phase) = (Of("ActiveState"), Of("SubState"));
        var hasJob = Of("Job") is not ("" or "0");
        var state = active switch
        {
            "active" or "reloading" or "refreshing" => ServiceState.Running,
            "activating" when phase.StartsWith("auto-restart", StringComparison.Ordinal) => ServiceState.ComingBack,
            "activating" or "deactivating" => ServiceState.Changing,
            "inactive" or "failed" => hasJob ? ServiceState.Changing : ServiceState.Stopped,   // A pending job means that a restart is between its stop and its start.
            _ => ServiceState.Unknown,
        };
        var said = Of("LoadState") == "not-found" ? "is not installed on this node" : $"is {active} ({(active == "failed" ? Of("Result") : phase)})";
        return new ServiceAnswer(state, said, int.TryParse(Of("NRestarts"), CultureInfo.InvariantCulture, out var restarts) ? restarts : 0, Waits: hasJob && active is not ("activating" or "deactivating"));
    }
}

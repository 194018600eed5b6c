using System.Globalization;
using Membership.Keeper.Processes;

namespace Membership.Keeper.Resources;

/// <summary>A unit of systemd.</summary>
internal sealed class SystemdService(SystemdSettings settings) : IService
{
    public const string Program = "/usr/bin/systemctl";

    /// <summary>Marks what only looks and belongs to no resource.</summary>
    public const string LookMark = "MEMBERSHIP_LOOK=1";

    /// <summary>Units that run for this one, which has no process itself.</summary>
    public IReadOnlyList<string> Parts { get; init; } = [];

    public string Name => $"unit {settings.Unit}";

    public IReadOnlyList<string> Start => [Program, "start", "--", settings.Unit];

    public IReadOnlyList<string> Stop => [Program, "stop", "--", settings.Unit, .. Parts];

    public IReadOnlyList<string> StopAtOnce => [Program, "stop", "--job-mode=ignore-dependencies", "--", settings.Unit, .. Parts];

    public IReadOnlyList<string> Status => [Program, "show", "--property=LoadState,ActiveState,SubState,Result,Job,NRestarts", "--", settings.Unit, .. Parts];

    public string Unit => settings.Unit;

    public IReadOnlyDictionary<string, string>? Environment => null;

    public bool KnowsItsEnd => true;

    public bool IsInstalled => true;   // or systemctl says so

    /// <summary>Asks whether a unit is masked: scripts of init.d do nothing then and say that all is well.</summary>
    public static IReadOnlyList<string> LoadStateOf(string unit) => [Program, "show", "--property=LoadState", "--value", "--", unit];

    /// <summary>Asks systemd beside all resources, trimmed. Null: it did not answer in time, or with a mistake.</summary>
    public static async Task<string?> AskAsync(AnswerPipe answers, Children children, IReadOnlyList<string> command, TimeSpan limit) =>
        await answers.AskAsync(children, new ProgramStart(command, "/", ProgramEnvironment.Of(null, LookMark)), limit) is ({ IsSuccess: true }, var text) ? text.Trim() : null;

    /// <summary>Asks in which group of the kernel a unit runs, and which others are stopped with it.</summary>
    public static IReadOnlyList<string> PlaceOf(string unit) => [Program, "show", "--property=ControlGroup,ConsistsOf", "--", unit];

    /// <summary>Asks what several units are, and who starts them. <see cref="UnitText"/> reads it, and <see cref="IsUp"/> understands the state.</summary>
    public static IReadOnlyList<string> StatesOf(IEnumerable<string> units) => [Program, "show", "--property=Id,ActiveState,UnitFileState,TriggeredBy", "--", .. units];

    /// <summary>It runs, or is on its way.</summary>
    public static bool IsUp(string active) => active is "active" or "reloading" or "refreshing" or "activating";

    public IService BySystemd(IReadOnlyList<string> parts) => parts.Count == 0 ? this : new SystemdService(settings) { Parts = parts };

    public ServiceAnswer Read(ExitStatus how, string text)
    {
        if (!how.IsSuccess) return new ServiceAnswer(ServiceState.Unknown, $"cannot be asked: systemctl {how}; its last line was: {text.Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries).LastOrDefault()}");
        var answers = UnitText.Read(text, 1 + Parts.Count).Select(Read).ToList();
        var (own, waits) = (answers[0], answers.Exists(static answer => answer.Waits));
        var other = answers.FindIndex(answer => answer.State != own.State);
        if (other < 0) return own with { Restarts = answers.Sum(static answer => answer.Restarts), Waits = waits };
        // Neither all of it runs nor nothing.
        var state = answers.Exists(static answer => answer.State == ServiceState.Unknown) ? ServiceState.Unknown : answers.Exists(static answer => answer.State == ServiceState.Changing) ? ServiceState.Changing : ServiceState.ComingBack;
        return new ServiceAnswer(state, $"{own.Said}, and {Parts[other - 1]}, which belongs to it, {answers[other].Said}", Waits: waits);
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
            "inactive" or "failed" => hasJob ? ServiceState.Changing : ServiceState.Stopped,   // between the two halves of a restart
            _ => ServiceState.Unknown,
        };
        var said = Of("LoadState") == "not-found" ? "is not installed on this machine" : $"is {active} ({(active == "failed" ? Of("Result") : phase)})";
        return new ServiceAnswer(state, said, int.TryParse(Of("NRestarts"), CultureInfo.InvariantCulture, out var restarts) ? restarts : 0, Waits: hasJob && active is not ("activating" or "deactivating"));
    }
}

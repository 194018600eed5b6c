using System.Text.RegularExpressions;
using Membership.Keeper.Processes;
using Membership.KeeperContract;

namespace Membership.Keeper.Resources;

/// <summary>What a script starts and stops: one of init.d, or one that was written for heartbeat.</summary>
/// <param name="unit">The unit of systemd that has it; null: the script itself starts and stops it.</param>
internal sealed partial class ScriptService(ScriptSettings settings, SystemdService? unit = null) : IService
{
    /// <summary>Scripts in here hand over to systemd unless they are told not to, and what they start is no child of the keeper then.</summary>
    private static readonly string[] InitFolders = ["/etc/init.d", "/etc/rc.d/init.d"];
    private const string DoesNotHandOver = "SYSTEMCTL_SKIP_REDIRECT";

    /// <summary>There while systemd runs the machine, sd_booted(3).</summary>
    private const string SystemdRuns = "/run/systemd/system";

    /// <summary>heartbeat reads standard output alone: a warning beside it says nothing about the service.</summary>
    private static readonly string[] WithoutErrors = ["/bin/sh", "-c", "exec \"$@\" 2>/dev/null", "sh"];

    /// <summary>heartbeat calls scripts from a shell, which also runs those without a #! line.</summary>
    private static readonly string[] ThroughShell = ["/bin/sh", "-c", "exec \"$@\"", "sh"];

    /// <summary>heartbeat repeats a failed stop this often before it trusts the status.</summary>
    private const int StopRetries = 10;

    private const UnixFileMode AnyExecute = UnixFileMode.UserExecute | UnixFileMode.GroupExecute | UnixFileMode.OtherExecute;

    // The shell's own words for a program that it cannot execute, and that is not there.
    private const int NotExecutable = 126;
    private const int NotFound = 127;

    /// <summary>Where a script is looked for that is named without its path.</summary>
    public static readonly IReadOnlyList<string> Places = ["/etc/membership/resource.d", "/etc/ha.d/resource.d", "/etc/init.d", "/etc/ha.d", "/etc/ha.d/rc.d", "/etc/rc.d/init.d"];

    private int _failedStops;
    private bool _statusDeniedRunning;   // the last status stated that nothing runs, and did not merely omit "running"

    public string Name => $"script {settings.Script}";

    public IReadOnlyList<string> Start => Do("start");

    public IReadOnlyList<string> Stop => unit?.Stop ?? Do("stop");

    public IReadOnlyList<string>? StopAtOnce => unit?.StopAtOnce;

    public IReadOnlyList<string> Status => settings.StatusIsText ? [.. WithoutErrors, .. Do("status")] : Do("status");

    public string? Unit => Directory.Exists(SystemdRuns) && Find() is var script && InitFolders.Contains(Path.GetDirectoryName(script)) ? $"{(script.EndsWith(".sh", StringComparison.Ordinal) ? Path.GetFileNameWithoutExtension(script) : Path.GetFileName(script))}.service" : null;

    public bool KnowsItsEnd => false;

    public bool IsInstalled => settings.Script[0] == '/' ? File.Exists(settings.Script) : Places.Any(place => IsProgram(Path.Combine(place, settings.Script)));

    public IService BySystemd(IReadOnlyList<string> parts) => new ScriptService(settings, new SystemdService(new SystemdSettings(Unit!)) { Parts = parts });   // it was found by that name

    public IReadOnlyDictionary<string, string> Environment { get; } = new Dictionary<string, string>([new(DoesNotHandOver, "1"), .. (settings.Environment ?? new Dictionary<string, string>()).Where(static variable => variable.Key != DoesNotHandOver)]);

    public ServiceAnswer Read(ExitStatus how, string text)
    {
        var line = text.Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries).LastOrDefault() is { } last ? OneLine.Of(last, OneLine.WordsMax) : null;
        var state = settings.StatusIsText ? ByText(how, text) : ByCode(how);
        _statusDeniedRunning = how.ExitCode is 3 or 7 || NotRunning().IsMatch(text) || text.Contains("stopped", StringComparison.OrdinalIgnoreCase);
        if (settings.StatusIsText && state != ServiceState.Unknown) return new ServiceAnswer(state, $"says: {line ?? "nothing"}");
        var says = state switch
        {
            ServiceState.Running => "says that it runs",
            ServiceState.Stopped => "says that it does not run",
            _ => "does not say whether it runs",
        };
        return new ServiceAnswer(state, $"{says}: its status {how}{(line is null ? "" : $" and said: {line}")}");
    }

    /// <summary>Decides whether the service is stopped. Without monitoring the exit code of the stop counts first, as with heartbeat.</summary>
    /// <param name="stop">The stop command that has just exited.</param>
    /// <param name="ask">Calls the status.</param>
    public async Task<ServiceAnswer> ConfirmStopAsync(StopAttempt stop, Func<Task<ServiceAnswer>> ask)
    {
        if (settings.Monitor) return await ask();
        if (stop.How.IsSuccess) return settings.ConfirmsStop && !stop.RanBeforeStart ? await ask() : new ServiceAnswer(ServiceState.Stopped, "was stopped");
        var answer = await ask();
        if (answer.State != ServiceState.Stopped || _statusDeniedRunning) return answer;
        var isGivenUp = !settings.ConfirmsStop && (stop.IsLast || ++_failedStops > StopRetries);
        return isGivenUp ? answer : new ServiceAnswer(ServiceState.Unknown, $"does not report that it is stopped, and its stop {stop.How}");
    }

    /// <summary>By the Linux Standard Base, "Init Script Actions": 4 is "unknown". Scripts that pass on what another program ends with have codes of their own for "no", as mountpoint has 32; from 126 on it is a shell that says why there is no answer.</summary>
    private static ServiceState ByCode(ExitStatus how) => how.ExitCode switch
    {
        0 => ServiceState.Running,
        null or 4 or >= NotExecutable => ServiceState.Unknown,
        _ => ServiceState.Stopped,
    };

    /// <summary>A script that could not speak has said nothing.</summary>
    private static ServiceState ByText(ExitStatus how, string text) =>
        how.ExitCode is null or NotExecutable or NotFound ? ServiceState.Unknown : SaysThatItRuns(text) ? ServiceState.Running : ServiceState.Stopped;

    /// <summary>As heartbeat does: scripts written for it may end with any exit code. RUNNING in capitals counts too, for a service that is watched all the time.</summary>
    private static bool SaysThatItRuns(string text) =>
        !NotRunning().IsMatch(text)
        && (text.Contains("running", StringComparison.OrdinalIgnoreCase) || text.Contains("OK", StringComparison.Ordinal));

    /// <exception cref="ResourceException">There is no such script.</exception>
    private List<string> Do(string action) => [.. settings.Monitor ? [] : ThroughShell, Find(), .. settings.Arguments ?? [], action];

    /// <summary>Each time anew: a script may come or go while the keeper runs.</summary>
    private string Find() => settings.Script[0] == '/'
        ? settings.Script
        : Places.Select(place => Path.Combine(place, settings.Script)).FirstOrDefault(IsProgram)
            ?? throw new ResourceException($"there is no script {settings.Script} in {string.Join(", ", Places)}{(Places.Select(place => Path.Combine(place, settings.Script)).FirstOrDefault(File.Exists) is { } text ? $" that can be executed; type chmod +x {text}" : "")}");

    /// <summary>As heartbeat looks for it: a copy that somebody switched off by its mode is passed over.</summary>
    private static bool IsProgram(string path) => new FileInfo(path) is { Exists: true } file && (file.UnixFileMode & AnyExecute) != 0;   // one look: the file may go meanwhile

    /// <summary>With anything in between: httpd is not currently running.</summary>
    [GeneratedRegex("not .*running", RegexOptions.IgnoreCase | RegexOptions.Singleline | RegexOptions.CultureInvariant)]
    private static partial Regex NotRunning();
}

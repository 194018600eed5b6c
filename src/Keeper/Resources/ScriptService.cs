using System.Text.RegularExpressions;
using Membership.Keeper.Processes;
using Membership.KeeperContract;

namespace Membership.Keeper.Resources;

/// <summary>A service controlled by a script: an init.d script, or a resource script written for heartbeat.</summary>
/// <param name="unit">The systemd unit that runs the service, or null if the script starts and stops it directly.</param>
internal sealed partial class ScriptService(ScriptSettings settings, SystemdService? unit = null) : IService
{
    /// <summary>The init script directories. These scripts redirect to systemd unless that is disabled, and the service is then not a child of the keeper.</summary>
    private static readonly string[] InitFolders = ["/etc/init.d", "/etc/rc.d/init.d"];
    private const string DoesNotHandOver = "SYSTEMCTL_SKIP_REDIRECT";

    /// <summary>A directory that exists if the host was booted with systemd. See sd_booted(3).</summary>
    private const string SystemdRuns = "/run/systemd/system";

    /// <summary>A wrapper that discards standard error. heartbeat reads only standard output, so a warning must not affect the status.</summary>
    private static readonly string[] WithoutErrors = ["/bin/sh", "-c", "exec \"$@\" 2>/dev/null", "sh"];

    /// <summary>A wrapper that runs the script from a shell, as heartbeat does, so that scripts without a #! line work.</summary>
    private static readonly string[] ThroughShell = ["/bin/sh", "-c", "exec \"$@\"", "sh"];

    /// <summary>The number of times heartbeat retries a failed stop before it trusts the status.</summary>
    private const int StopRetries = 10;

    private const UnixFileMode AnyExecute = UnixFileMode.UserExecute | UnixFileMode.GroupExecute | UnixFileMode.OtherExecute;

    // The shell's exit codes for a program that is not executable or not found.
    private const int NotExecutable = 126;
    private const int NotFound = 127;

    /// <summary>The directories searched for a script that is configured without a path.</summary>
    public static readonly IReadOnlyList<string> Places = ["/etc/membership/resource.d", "/etc/ha.d/resource.d", "/etc/init.d", "/etc/ha.d", "/etc/ha.d/rc.d", "/etc/rc.d/init.d"];

    private int _failedStops;
    private bool _statusDeniedRunning;   // The last status explicitly reported "stopped", rather than just omitting "running".

    public string Name => $"script {settings.Script}";

    public IReadOnlyList<string> Start => Do("start");

    public IReadOnlyList<string> Stop => unit?.Stop ?? Do("stop");

    public IReadOnlyList<string>? StopAtOnce => unit?.StopAtOnce;

    public IReadOnlyList<string> Status => settings.StatusIsText ? [.. WithoutErrors, .. Do("status")] : Do("status");

    public string? Unit => Directory.Exists(SystemdRuns) && Find() is var script && InitFolders.Contains(Path.GetDirectoryName(script)) ? $"{(script.EndsWith(".sh", StringComparison.Ordinal) ? Path.GetFileNameWithoutExtension(script) : Path.GetFileName(script))}.service" : null;

    public bool KnowsItsEnd => false;

    public bool IsInstalled => settings.Script[0] == '/' ? File.Exists(settings.Script) : Places.Any(place => IsProgram(Path.Combine(place, settings.Script)));

    public IService BySystemd(IReadOnlyList<string> parts) => new ScriptService(settings, new SystemdService(new SystemdSettings(Unit!)) { Parts = parts });   // Unit is not null: the unit was found by that name.

    public IReadOnlyDictionary<string, string> Environment { get; } = new Dictionary<string, string>([new(DoesNotHandOver, "1"), .. (settings.Environment ?? new Dictionary<string, string>()).Where(static variable => variable.Key != DoesNotHandOver)]);

    public ServiceAnswer Read(ExitStatus how, string text)
    {
        var line = text.Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries).LastOrDefault() is { } last ? OneLine.Of(last, OneLine.WordsMax) : null;
        var state = settings.StatusIsText ? ByText(how, text) : ByCode(how);
        _statusDeniedRunning = how.ExitCode is 3 or 7 || NotRunning().IsMatch(text) || text.Contains("stopped", StringComparison.OrdinalIgnoreCase);
        if (settings.StatusIsText && state != ServiceState.Unknown) return new ServiceAnswer(state, $"reports: {line ?? "(no output)"}");
        var says = state switch
        {
            ServiceState.Running => "reports that it is running",
            ServiceState.Stopped => "reports that it is not running",
            _ => "does not report whether it is running",
        };
        return new ServiceAnswer(state, $"{says}: the status action {how}{(line is null ? "" : $" and printed: {line}")}");
    }

    /// <summary>Decides whether the service is stopped. Without monitoring, the exit code of the stop action takes precedence, as in heartbeat.</summary>
    /// <param name="stop">The stop command that has just exited.</param>
    /// <param name="ask">Runs the script's status action.</param>
    public async Task<ServiceAnswer> ConfirmStopAsync(StopAttempt stop, Func<Task<ServiceAnswer>> ask)
    {
        if (settings.Monitor) return await ask();
        if (stop.How.IsSuccess) return settings.ConfirmsStop && !stop.RanBeforeStart ? await ask() : new ServiceAnswer(ServiceState.Stopped, "was stopped");
        var answer = await ask();
        if (answer.State != ServiceState.Stopped || _statusDeniedRunning) return answer;
        var isGivenUp = !settings.ConfirmsStop && (stop.IsLast || ++_failedStops > StopRetries);
        return isGivenUp ? answer : new ServiceAnswer(ServiceState.Unknown, $"does not report that it is stopped, and the stop action {stop.How}");
    }

    /// <summary>Maps a status exit code as in the Linux Standard Base ("Init Script Actions"), where 4 means unknown. Other non-zero codes mean stopped, because scripts pass on codes such as mountpoint's 32. Codes from 126 up are shell errors, so they mean unknown.</summary>
    private static ServiceState ByCode(ExitStatus how) => how.ExitCode switch
    {
        0 => ServiceState.Running,
        null or 4 or >= NotExecutable => ServiceState.Unknown,
        _ => ServiceState.Stopped,
    };

    /// <summary>Derives the state from the status output. The state is unknown if the script could not be run or was killed.</summary>
    private static ServiceState ByText(ExitStatus how, string text) =>
        how.ExitCode is null or NotExecutable or NotFound ? ServiceState.Unknown : SaysThatItRuns(text) ? ServiceState.Running : ServiceState.Stopped;

    /// <summary>Matches the status output as heartbeat does, because scripts written for it may exit with any code. Upper-case RUNNING also counts, since the service is monitored continuously.</summary>
    private static bool SaysThatItRuns(string text) =>
        !NotRunning().IsMatch(text)
        && (text.Contains("running", StringComparison.OrdinalIgnoreCase) || text.Contains("OK", StringComparison.Ordinal));

    /// <exception cref="ResourceException">The script was not found.</exception>
    private List<string> Do(string action) => [.. settings.Monitor ? [] : ThroughShell, Find(), .. settings.Arguments ?? [], action];

    /// <summary>Resolves the script's path. It is not cached, because scripts may be added or removed while the keeper runs.</summary>
    private string Find() => settings.Script[0] == '/'
        ? settings.Script
        : Places.Select(place => Path.Combine(place, settings.Script)).FirstOrDefault(IsProgram)
            ?? throw new ResourceException($"script {settings.Script} not found in {string.Join(", ", Places)}{(Places.Select(place => Path.Combine(place, settings.Script)).FirstOrDefault(File.Exists) is { } text ? $" as an executable file; run chmod +x {text}" : "")}");

    /// <summary>Returns whether the file exists and is executable. Like heartbeat, the search skips a copy that was disabled with chmod.</summary>
    private static bool IsProgram(string path) => new FileInfo(path) is { Exists: true } file && (file.UnixFileMode & AnyExecute) != 0;   // A single stat call, because the file may be deleted meanwhile.

    /// <summary>Matches "not" followed later by "running", as in "httpd is not currently running".</summary>
    [GeneratedRegex("not .*running", RegexOptions.IgnoreCase | RegexOptions.Singleline | RegexOptions.CultureInvariant)]
    private static partial Regex NotRunning();
}

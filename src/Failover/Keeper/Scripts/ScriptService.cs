using System.Text.RegularExpressions;
using Membership.Keeper.Processes;
using Membership.Keeper.Services;
using Membership.Keeper.Systemd;

namespace Membership.Keeper.Scripts;

/// <summary>A service controlled by a script: an init.d script, or a resource script written for heartbeat.</summary>
internal sealed partial class ScriptService(ScriptSettings settings) : IServiceCommands
{
    /// <summary>
    /// The init script directories. These scripts redirect to systemd unless that is disabled, and the service is then not a child of the
    /// keeper.
    /// </summary>
    private static readonly string[] InitDirectories = ["/etc/init.d", "/etc/rc.d/init.d"];
    private const string SkipRedirectVariable = "SYSTEMCTL_SKIP_REDIRECT";

    /// <summary>
    /// A wrapper that discards standard error. heartbeat reads only standard output, so a warning must not affect the status.
    /// </summary>
    public static readonly string[] DiscardStderrWrapper = ["/bin/sh", "-c", "exec \"$@\" 2>/dev/null", "sh"];

    /// <summary>A wrapper that runs the script from a shell, as heartbeat does, so that scripts without a #! line work.</summary>
    private static readonly string[] ShellWrapper = ["/bin/sh", "-c", "exec \"$@\"", "sh"];

    /// <summary>The number of times heartbeat retries a failed stop before it trusts the status.</summary>
    private const int StopRetries = 10;

    private const UnixFileMode AnyExecute = UnixFileMode.UserExecute | UnixFileMode.GroupExecute | UnixFileMode.OtherExecute;

    // The shell's exit codes for a program that is not executable or not found.
    private const int NotExecutableExitCode = 126;
    private const int NotFoundExitCode = 127;

    /// <summary>The directories searched for a script that is configured without a path.</summary>
    public static readonly IReadOnlyList<string> SearchPaths =
        ["/etc/membership/resource.d", "/etc/ha.d/resource.d", "/etc/init.d", "/etc/ha.d", "/etc/ha.d/rc.d", "/etc/rc.d/init.d"];

    private readonly ProgramAccount _account = new(settings.User, settings.Group, settings.Environment);
    private int _failedStopCount;
    private bool _statusReportedStopped;   // The last status explicitly reported "stopped", rather than just omitting "running".

    public string Name => $"script {settings.Script}";

    public IReadOnlyList<string> StartCommand => BuildCommand("start");

    public IReadOnlyList<string> StopCommand => BuildCommand("stop");

    public IReadOnlyList<string> StatusCommand =>
        settings.StatusIsText ? [.. DiscardStderrWrapper, .. BuildCommand("status")] : BuildCommand("status");

    public string? Unit =>
        SystemdService.IsHostBooted && FindScript() is var script && InitDirectories.Contains(Path.GetDirectoryName(script))
            ? GetUnitName(script)
            : null;

    public bool IsInstalled =>
        settings.Script[0] == '/'
            ? File.Exists(settings.Script)
            : SearchPaths.Any(directory => IsExecutable(Path.Combine(directory, settings.Script)));

    /// <summary>Returns the name of the unit under which systemd runs an init script.</summary>
    public static string GetUnitName(string script) =>
        (script.EndsWith(".sh", StringComparison.Ordinal) ? Path.GetFileNameWithoutExtension(script) : Path.GetFileName(script))
        + ".service";

    public IReadOnlyDictionary<string, string> Environment { get; } = new Dictionary<string, string>(
        [
            new(SkipRedirectVariable, "1"),
            .. (settings.Environment ?? new Dictionary<string, string>()).Where(static variable => variable.Key != SkipRedirectVariable),
        ]);

    public ServiceStatus ParseStatus(ExitStatus exitStatus, string text)
    {
        var line = text.Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries).LastOrDefault() is { } last
            ? ProgramOutput.Quote(last)
            : null;
        var state = settings.StatusIsText ? StateFromOutput(exitStatus, text) : StateFromExitCode(exitStatus);
        _statusReportedStopped = exitStatus.ExitCode is 3 or 7 || NotRunningPattern().IsMatch(text)
            || text.Contains("stopped", StringComparison.OrdinalIgnoreCase);
        if (settings.StatusIsText && state != ServiceState.Unknown) return new ServiceStatus(state, $"reports: {line ?? "(no output)"}");
        var summary = state switch
        {
            ServiceState.Running => "reports that it is running",
            ServiceState.Stopped => "reports that it is not running",
            _ => "does not report whether it is running",
        };
        return new ServiceStatus(state, $"{summary}: the status action {exitStatus}{(line is null ? "" : $" and printed: {line}")}");
    }

    /// <summary>
    /// Decides whether the service is stopped. Without monitoring, the exit code of the stop action takes precedence, as in heartbeat.
    /// </summary>
    /// <param name="stop">The stop command that has just exited.</param>
    /// <param name="queryStatus">Runs the script's status action.</param>
    public async Task<ServiceStatus> ConfirmStopAsync(StopAttempt stop, Func<Task<ServiceStatus>> queryStatus)
    {
        if (settings.IsMonitored) return await queryStatus();
        if (stop.Exit.IsSuccess)
            return settings.ConfirmsStop && !stop.RanBeforeStart
                ? await queryStatus()
                : new ServiceStatus(ServiceState.Stopped, "was stopped");
        var status = await queryStatus();
        if (status.State != ServiceState.Stopped || _statusReportedStopped) return status;
        var isGivenUp = !settings.ConfirmsStop && (stop.IsLastAttempt || ++_failedStopCount > StopRetries);
        return isGivenUp
            ? status
            : new ServiceStatus(ServiceState.Unknown, $"does not report that it is stopped, and the stop action {stop.Exit}");
    }

    /// <summary>
    /// Maps a status exit code as in the Linux Standard Base ("Init Script Actions"), where 4 means unknown. Other non-zero codes mean
    /// stopped, because scripts pass on codes such as mountpoint's 32. Codes from 126 up are shell errors, so they mean unknown.
    /// </summary>
    private static ServiceState StateFromExitCode(ExitStatus exitStatus) => exitStatus.ExitCode switch
    {
        0 => ServiceState.Running,
        null or 4 or >= NotExecutableExitCode => ServiceState.Unknown,
        _ => ServiceState.Stopped,
    };

    /// <summary>Derives the state from the status output. The state is unknown if the script could not be run or was killed.</summary>
    private static ServiceState StateFromOutput(ExitStatus exitStatus, string text) =>
        exitStatus.ExitCode is null or NotExecutableExitCode or NotFoundExitCode ? ServiceState.Unknown
        : ReportsRunning(text) ? ServiceState.Running
        : ServiceState.Stopped;

    /// <summary>
    /// Matches the status output as heartbeat does, because scripts written for it may exit with any code. Upper-case RUNNING also counts,
    /// since the service is monitored continuously.
    /// </summary>
    private static bool ReportsRunning(string text) =>
        !NotRunningPattern().IsMatch(text)
        && (text.Contains("running", StringComparison.OrdinalIgnoreCase) || text.Contains("OK", StringComparison.Ordinal));

    /// <exception cref="ResourceException">The script or its account was not found.</exception>
    private IReadOnlyList<string> BuildCommand(string action) =>
        _account.Wrap([.. settings.IsMonitored ? [] : ShellWrapper, FindScript(), .. settings.Arguments ?? [], action]);

    /// <summary>Resolves the script's path. It is not cached, because scripts may be added or removed while the keeper runs.</summary>
    private string FindScript() => settings.Script[0] == '/'
        ? settings.Script
        : SearchPaths.Select(directory => Path.Combine(directory, settings.Script)).FirstOrDefault(IsExecutable)
            ?? throw new ResourceException(
                $"script {settings.Script} not found in "
                + $"{string.Join(", ", SearchPaths)}{(SearchPaths.Select(directory => Path.Combine(directory, settings.Script)).FirstOrDefault(File.Exists) is { } text ? $" as an executable file; run chmod +x {text}" : "")}");

    /// <summary>
    /// Returns whether the file exists and is executable. Like heartbeat, the search skips a copy that was disabled with chmod.
    /// </summary>
    // A single stat call, because the file may be deleted meanwhile.
    private static bool IsExecutable(string path) => new FileInfo(path) is { Exists: true } file && (file.UnixFileMode & AnyExecute) != 0;

    /// <summary>Matches "not" followed later by "running", as in "httpd is not currently running".</summary>
    [GeneratedRegex("not .*running", RegexOptions.IgnoreCase | RegexOptions.Singleline | RegexOptions.CultureInvariant)]
    private static partial Regex NotRunningPattern();
}

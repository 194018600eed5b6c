using System.Text.RegularExpressions;

namespace Membership.Keeper.Systemd;

/// <summary>One <c>Exec*=</c> line of a unit and the result of its last run.</summary>
/// <param name="Line">The program and its arguments, without quotes.</param>
/// <param name="IgnoresErrors">Whether the line begins with <c>-</c>, so that every exit code counts as success.</param>
/// <param name="Code">
/// How the command ended: <c>exited</c>, <c>killed</c> or <c>dumped</c>. It is <c>(null)</c> if the command has not run or systemd has
/// reloaded since.
/// </param>
/// <param name="Status">The exit code or the signal number.</param>
internal sealed partial record UnitExecCommand(string Line, bool IgnoresErrors, string Code, string Status)
{
    /// <summary>Programs that run the command given in their arguments.</summary>
    private static readonly string[] WrapperPrograms =
        ["sh", "bash", "dash", "env", "sudo", "su", "runuser", "setpriv", "timeout", "nice", "flock"];

    /// <summary>
    /// Client programs of container engines, hypervisors and service managers, which run a workload outside the caller's cgroup.
    /// </summary>
    private static readonly string[] WorkloadManagerClients =
    [
        "docker", "docker-compose", "podman", "podman-compose", "nerdctl", "ctr", "crictl", "kubectl",
        "lxc", "lxc-start", "lxc-stop", "incus",
        "virsh", "qm", "pct", "xl", "VBoxManage", "vboxmanage", "vmrun", "machinectl", "systemctl", "systemd-run", "supervisorctl",
    ];

    /// <summary>The systemctl arguments that control a unit. A systemctl call without any of them is only a query.</summary>
    private static readonly string[] SystemctlControlVerbs = ["start", "stop", "restart", "reload-or-restart", "kill", "isolate", "--now"];

    /// <summary>Whether systemd has recorded a result for the command.</summary>
    public bool HasRun => Code is "exited" or "killed" or "dumped";

    public bool HasSucceeded => Code == "exited" && (Status == "0" || IgnoresErrors);

    /// <summary>Whether the command calls a container engine, a hypervisor or another service manager.</summary>
    public bool CallsWorkloadManager => WrapperPrograms.Contains(Program) ? Tokens.Any(IsManagerClient) : IsManagerClient(Program);

    /// <summary>Whether the command runs supervisord itself, whose programs are then inside the unit's cgroup.</summary>
    public bool RunsSupervisord => Tokens.Contains("supervisord");

    /// <summary>Whether the command only sends a signal to the unit's main process.</summary>
    public bool OnlySignalsMainProcess => Program == "kill" && Line.Contains("MAINPID", StringComparison.Ordinal);

    /// <summary>The command's result as a predicate that follows the setting's name in a message.</summary>
    public string OutcomeDescription =>
        !HasRun ? "has not run" : Code == "exited" ? $"failed with exit code {Status}" : $"was killed by signal {Status}";

    private bool IsManagerClient(string token) =>
        WorkloadManagerClients.Contains(token) && (token != "systemctl" || Tokens.Any(SystemctlControlVerbs.Contains));

    private string Program => Tokens.FirstOrDefault() ?? "";

    private IEnumerable<string> Tokens =>
        Line.Split([' ', '\n', ';', '&', '|', '(', ')', '"', '\''], StringSplitOptions.RemoveEmptyEntries)
            .Select(static token => token[(token.LastIndexOf('/') + 1)..]);

    /// <summary>Parses all commands of one <c>Exec*=</c> setting from the output of <c>systemctl show</c>.</summary>
    public static IReadOnlyList<UnitExecCommand> Parse(string text, string setting) =>
    [
        .. ExecPropertyPattern()
            .Matches(text)
            .Where(match => match.Groups["setting"].Value == setting)
            .Select(static match => new UnitExecCommand(
                match.Groups["line"].Value, match.Groups["ignores"].Value == "yes", match.Groups["code"].Value,
                match.Groups["status"].Value)),
    ];

    [GeneratedRegex(
        @"^(?<setting>Exec\w+)=\{ path=.*? ; argv\[\]=(?<line>.*?) ; "
            + @"ignore_errors=(?<ignores>\w+) ; .*? ; code=(?<code>\S+) ; status=(?<status>\d+)",
        RegexOptions.Multiline | RegexOptions.Singleline | RegexOptions.CultureInvariant)]
    private static partial Regex ExecPropertyPattern();
}

using System.Text.RegularExpressions;

namespace Membership.Keeper.Resources;

/// <summary>One <c>Exec*=</c> line of a unit and the result of its last run.</summary>
/// <param name="Line">The program and its arguments, without quotes.</param>
/// <param name="IgnoresErrors">The line begins with <c>-</c>, so every exit code counts as success.</param>
/// <param name="Code"><c>exited</c>, <c>killed</c> or <c>dumped</c>; <c>(null)</c> if it has not run or systemd has reloaded since.</param>
/// <param name="Status">The exit code or the signal number.</param>
internal sealed partial record UnitCommand(string Line, bool IgnoresErrors, string Code, string Status)
{
    /// <summary>Programs that run the command given in their arguments.</summary>
    private static readonly string[] Wrappers =
        ["sh", "bash", "dash", "env", "sudo", "su", "runuser", "setpriv", "timeout", "nice", "flock"];

    /// <summary>Clients of managers that run a workload outside the cgroup of the caller.</summary>
    private static readonly string[] Clients =
    [
        "docker", "docker-compose", "podman", "podman-compose", "nerdctl", "ctr", "crictl", "kubectl",
        "lxc", "lxc-start", "lxc-stop", "incus",
        "virsh", "qm", "pct", "xl", "VBoxManage", "vboxmanage", "vmrun", "machinectl", "systemctl", "systemd-run", "supervisorctl",
    ];

    /// <summary>Without one of these, a call of systemctl is only a query.</summary>
    private static readonly string[] ControlVerbs = ["start", "stop", "restart", "reload-or-restart", "kill", "isolate", "--now"];

    /// <summary>Whether systemd has a record of its end.</summary>
    public bool HasRun => Code is "exited" or "killed" or "dumped";

    public bool HasSucceeded => Code == "exited" && (Status == "0" || IgnoresErrors);

    /// <summary>Whether it calls a container engine, a hypervisor or another service manager.</summary>
    public bool CallsManager => Wrappers.Contains(Program) ? Words.Any(IsClient) : IsClient(Program);

    /// <summary>Whether it runs supervisord itself, whose programs are then inside the unit.</summary>
    public bool RunsSupervisor => Words.Contains("supervisord");

    /// <summary>Whether it does nothing but send a signal to the main process.</summary>
    public bool OnlySignals => Program == "kill" && Line.Contains("MAINPID", StringComparison.Ordinal);

    /// <summary>The result, to follow the name of the setting in a sentence.</summary>
    public string Outcome =>
        !HasRun ? "has not run" : Code == "exited" ? $"failed with exit code {Status}" : $"was killed by signal {Status}";

    private bool IsClient(string word) => Clients.Contains(word) && (word != "systemctl" || Words.Any(ControlVerbs.Contains));

    private string Program => Words.FirstOrDefault() ?? "";

    private IEnumerable<string> Words =>
        Line.Split([' ', '\n', ';', '&', '|', '(', ')', '"', '\''], StringSplitOptions.RemoveEmptyEntries)
            .Select(static word => word[(word.LastIndexOf('/') + 1)..]);

    /// <summary>Reads all commands of one setting from the output of <c>systemctl show</c>.</summary>
    public static IReadOnlyList<UnitCommand> Read(string text, string setting) =>
    [
        .. Shown().Matches(text).Where(match => match.Groups["setting"].Value == setting).Select(static match => new UnitCommand(
            match.Groups["line"].Value, match.Groups["ignores"].Value == "yes", match.Groups["code"].Value, match.Groups["status"].Value)),
    ];

    [GeneratedRegex(
        @"^(?<setting>Exec\w+)=\{ path=.*? ; argv\[\]=(?<line>.*?) ; "
            + @"ignore_errors=(?<ignores>\w+) ; .*? ; code=(?<code>\S+) ; status=(?<status>\d+)",
        RegexOptions.Multiline | RegexOptions.Singleline | RegexOptions.CultureInvariant)]
    private static partial Regex Shown();
}
